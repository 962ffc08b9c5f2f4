import { once } from 'node:events';
import { setTimeout as wait } from 'node:timers/promises';
import { Worker } from 'node:worker_threads';
import { memoryOf } from '../bench/processes.ts';
import { Owner } from '../fixtures/owner.ts';
import { TestCluster } from '../fixtures/test-cluster.ts';
import type { Order, Tally } from './crowd.ts';

/*
 * `npm run soak:overload -- 120 10`: measures the capacity of three servers and a gateway for small
 * and large bodies, then offers 10 times that rate for 120 seconds to test backpressure.
 */

const seconds = Number(process.argv[2] ?? 120);
const factor = Number(process.argv[3] ?? 10);
const sizes = (process.argv[4] ?? '256,100000').split(',').map(Number);
const capacityClients = 64;
/** Below the gateway's connection limit, to leave room for health checks. */
const clientsMax = 4000;
/** The cluster has recovered after this many consecutive puts within this latency. */
const calm = { puts: 20, mostMs: 250 };

async function send(order: Order): Promise<Tally> {
  const worker = new Worker(new URL('./crowd.js', import.meta.url), { workerData: order });
  const [tally] = (await once(worker, 'message')) as [Tally];
  await worker.terminate();
  return tally;
}

function quantile(times: Uint32Array, share: number): number {
  const wanted = share * times.reduce((sum, count) => sum + count, 0);
  let sum = 0;
  return times.findIndex(count => {
    sum += count;
    return sum >= wanted;
  });
}
const timesText = (times: Uint32Array): string =>
  [0.5, 0.99, 1].map(share => quantile(times, share)).join(', ');

/** Prints process memory and health endpoint latency once per second. */
async function observe(cluster: TestCluster, signal: AbortSignal): Promise<void> {
  for (let second = 1; !signal.aborted; second += 1) {
    const pages = ['/livez', '/readyz', '/v1/cluster'].map(async path => {
      const startedAtMs = performance.now();
      const status = await cluster.get(path).then(
        answer => answer.status,
        () => 'none',
      );
      return `${path} ${status} ${Math.round(performance.now() - startedAtMs)}`;
    });
    const sizes = [...cluster.ids, 'client'].map(id => `${id} ${memoryOf(cluster, id).toFixed(0)}`);
    const told = await Promise.all(pages);
    console.log(`  ${second} s; MiB: ${sizes.join(', ')}; ms: ${told.join(', ')}`);
    await wait(1000);
  }
}

/** Returns the time until put latency is consistently low again, in milliseconds. */
async function recovery(cluster: TestCluster): Promise<number> {
  const startedAtMs = performance.now();
  let calmSinceMs = startedAtMs;
  for (let quick = 0; quick < calm.puts; quick += 1) {
    const sentAtMs = performance.now();
    const status = await cluster.put([{ text: 'x' }]).then(
      answer => answer.status,
      () => undefined,
    );
    if (status === 200 && performance.now() - sentAtMs < calm.mostMs) continue;
    quick = -1;
    calmSinceMs = performance.now();
  }
  return calmSinceMs - startedAtMs;
}

async function overload(cluster: TestCluster, bodyBytes: number): Promise<void> {
  const order = { port: cluster.clientPort, bodyBytes, clientsMax: capacityClients };
  // Warm-up.
  await send({ ...order, seconds: 10, rate: undefined });
  const alone = await send({ ...order, seconds: 10, rate: undefined });
  const capacity = (alone.answers['200'] ?? 0) / alone.seconds;
  console.log(
    `${bodyBytes} bytes: ${capacity.toFixed(0)} per second; ms: ${timesText(alone.tookMs.accepted)}`,
  );
  const over = new AbortController();
  const observed = observe(cluster, over.signal);
  const tally = await send({ ...order, clientsMax, seconds, rate: factor * capacity });
  const recoveryMs = await recovery(cluster);
  over.abort();
  await observed;
  const goodput = (tally.answers['200'] ?? 0) / seconds;
  console.log(
    [
      `  ${tally.sent} sent, ${tally.unsent} skipped (all clients busy): ${JSON.stringify(tally.answers)}`,
      `  accepted ${goodput.toFixed(0)} per second, ${((100 * goodput) / capacity).toFixed(0)} % of capacity`,
      ...Object.entries(tally.tookMs).map(
        ([kind, times]) => `  ${kind}: ${timesText(times)} ms (median, p99, max)`,
      ),
      `  recovered after ${recoveryMs.toFixed(0)} ms`,
    ].join('\n'),
  );
}

const owner = new Owner();
try {
  const cluster = await TestCluster.start(owner, { timing: 'default' });
  for (const bodyBytes of sizes) await overload(cluster, bodyBytes);
} finally {
  await owner.end();
}
