import { setTimeout as wait } from 'node:timers/promises';
import { processMemoryMiB } from '../bench/processes.ts';
import { TeardownScope } from '../fixtures/teardown-scope.ts';
import { TestCluster } from '../fixtures/test-cluster.ts';
import { generateLoad, quantile } from './load-thread.ts';

/*
 * `npm run soak -- overload 120 10`: measures the capacity of three servers and a gateway for small
 * and large bodies, then offers 10 times that rate for 120 seconds to test backpressure.
 */

const seconds = Number(process.argv[3] ?? 120);
const factor = Number(process.argv[4] ?? 10);
const sizes = (process.argv[5] ?? '256,100000').split(',').map(Number);
const capacityClients = 64;
/** Below the gateway's connection limit, to leave room for health checks. */
const clientsMax = 4000;
/** The cluster has recovered after this many consecutive puts within this latency. */
const recoveryTarget = { puts: 20, latencyMaxMs: 250 };

const formatLatencies = (histogram: Uint32Array): string =>
  [0.5, 0.99, 1].map(share => quantile(histogram, share)).join(', ');

/** Prints process memory and health endpoint latency once per second. */
async function observe(cluster: TestCluster, signal: AbortSignal): Promise<void> {
  for (let second = 1; !signal.aborted; second += 1) {
    const probes = ['/livez', '/readyz', '/v1/cluster'].map(async path => {
      const startedAtMs = performance.now();
      const status = await cluster.get(path).then(
        response => response.status,
        () => 'none',
      );
      return `${path} ${status} ${Math.round(performance.now() - startedAtMs)}`;
    });
    const sizes = [...cluster.ids, 'client'].map(
      id => `${id} ${processMemoryMiB(cluster, id).toFixed(0)}`,
    );
    const probeResults = await Promise.all(probes);
    console.log(`  ${second} s; MiB: ${sizes.join(', ')}; ms: ${probeResults.join(', ')}`);
    await wait(1000);
  }
}

/** Returns the time until put latency is consistently low again, in milliseconds. */
async function measureRecovery(cluster: TestCluster): Promise<number> {
  const startedAtMs = performance.now();
  let stableSinceMs = startedAtMs;
  for (let fastPuts = 0; fastPuts < recoveryTarget.puts; fastPuts += 1) {
    const sentAtMs = performance.now();
    const status = await cluster.put([{ text: 'x' }]).then(
      response => response.status,
      () => undefined,
    );
    if (status === 200 && performance.now() - sentAtMs < recoveryTarget.latencyMaxMs) continue;
    fastPuts = -1;
    stableSinceMs = performance.now();
  }
  return stableSinceMs - startedAtMs;
}

async function overload(cluster: TestCluster, bodyBytes: number): Promise<void> {
  const options = { port: cluster.gatewayPort, bodyBytes, clientsMax: capacityClients };
  // Warm-up.
  await generateLoad({ ...options, seconds: 10, rate: undefined });
  const baseline = await generateLoad({ ...options, seconds: 10, rate: undefined });
  const capacity = (baseline.responses['200'] ?? 0) / baseline.seconds;
  console.log(
    `${bodyBytes} bytes: ${capacity.toFixed(0)} per second; ms: ${formatLatencies(baseline.latenciesMs.accepted)}`,
  );
  const stop = new AbortController();
  const observed = observe(cluster, stop.signal);
  const stats = await generateLoad({ ...options, clientsMax, seconds, rate: factor * capacity });
  const recoveryMs = await measureRecovery(cluster);
  stop.abort();
  await observed;
  const goodput = (stats.responses['200'] ?? 0) / seconds;
  console.log(
    [
      `  ${stats.sent} sent, ${stats.unsent} skipped (all clients busy): ${JSON.stringify(stats.responses)}`,
      `  accepted ${goodput.toFixed(0)} per second, ${((100 * goodput) / capacity).toFixed(0)} % of capacity`,
      ...Object.entries(stats.latenciesMs).map(
        ([kind, histogram]) => `  ${kind}: ${formatLatencies(histogram)} ms (median, p99, max)`,
      ),
      `  recovered after ${recoveryMs.toFixed(0)} ms`,
    ].join('\n'),
  );
}

const scope = new TeardownScope();
try {
  const cluster = await TestCluster.start(scope, { timing: 'default' });
  for (const bodyBytes of sizes) await overload(cluster, bodyBytes);
} finally {
  await scope.end();
}
