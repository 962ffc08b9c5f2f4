import { randomUUID } from 'node:crypto';
import { ClusterClient } from '../../src/client/cluster-client.ts';
import { median } from '../bench/measure.ts';
import { processMemoryMiB } from '../bench/processes.ts';
import { append, txn } from '../fixtures/commands.ts';
import { TeardownScope } from '../fixtures/teardown-scope.ts';
import { TestCluster } from '../fixtures/test-cluster.ts';

/*
 * `npm run soak -- steady 15`: runs three servers and a gateway under moderate load for 15 minutes and
 * tracks their memory. It fails if a server grows by more than 10 % after the first third of the
 * run. A warm-up first fills the bounded structures (recent batch IDs and the in-memory log tail).
 */

const minutes = Number(process.argv[3] ?? 15);
const operationsPerSecond = Number(process.argv[4] ?? 500);
const warmUpBatches = Number(process.argv[5] ?? 110_000);
const warmUpClients = 250;
const sampleMs = Math.min(20_000, (minutes * 60_000) / 30);
const batchMs = 20;
const inFlightMax = 64;
const growthMax = 1.1;
const keyCount = 1000;

const text = 'x'.repeat(200);
let count = 0;
let failures = 0;
let inFlight = 0;

/** Sends one request: 40 % journal appends, 40 % key writes (some with a TTL) and 20 % reads. */
async function sendRequest(cluster: TestCluster): Promise<number> {
  count += 1;
  const slot = count % 5;
  const key = `/v1/kv/key${(count * 7919) % keyCount}`;
  if (slot < 2) {
    const headers = slot === 0 && count % 50 === 0 ? { 'idempotency-key': randomUUID() } : {};
    return (await cluster.put([{ count, text }], headers)).status;
  }
  if (slot === 4) return (await cluster.send('GET', key)).status;
  const path = count % 10 === 3 ? `${key}?ttl=30` : key;
  return (await cluster.send('PUT', path, text, { 'content-type': 'text/plain' })).status;
}

async function warmUp(cluster: TestCluster): Promise<void> {
  const client = new ClusterClient({
    clusterName: 'gossip-raft',
    servers: cluster.ids.map(id => cluster.addressOf(id)),
    pendingMaxBytes: 64 * 1024 * 1024,
    stallMs: 1000,
    connectsAtOnce: true,
  });
  const json = JSON.stringify([{ text }]);
  let remainingBatches = warmUpBatches;
  const put = async (): Promise<void> => {
    for (; remainingBatches > 0; remainingBatches -= 1) {
      await client.transact(txn(append(randomUUID(), 1, json)), { timeoutMs: 30_000 });
    }
  };
  await Promise.all(Array.from({ length: warmUpClients }, put));
  client.close();
}

/** Sends requests at a fixed rate, skipping those that would exceed the in-flight limit. */
function startLoad(cluster: TestCluster): NodeJS.Timeout {
  return setInterval(() => {
    const operationsPerBatch = (operationsPerSecond * batchMs) / 1000;
    for (let sent = 0; sent < operationsPerBatch && inFlight < inFlightMax; sent += 1) {
      inFlight += 1;
      sendRequest(cluster)
        .then(status => {
          if (status >= 500) failures += 1;
        })
        .catch(() => {
          failures += 1;
        })
        .finally(() => {
          inFlight -= 1;
        });
    }
  }, batchMs);
}

const scope = new TeardownScope();
const cluster = await TestCluster.start(scope, { timing: 'default' });
const processes = [...cluster.ids, 'client'];
const samples = new Map(processes.map(id => [id, [] as number[]]));
await warmUp(cluster);
const running = startLoad(cluster);
const startedAt = performance.now();
while (performance.now() - startedAt < minutes * 60_000) {
  await new Promise(resolve => setTimeout(resolve, sampleMs));
  for (const id of processes) samples.get(id)?.push(processMemoryMiB(cluster, id));
  const seconds = Math.round((performance.now() - startedAt) / 1000);
  const sizes = processes.map(id => `${id} ${samples.get(id)?.at(-1)?.toFixed(0)}`).join(', ');
  process.stdout.write(`${seconds} s, ${count} operations, ${failures} failed; MiB: ${sizes}\n`);
}
clearInterval(running);
await scope.end();

for (const [id, sizes] of samples) {
  // Use medians, because resident memory fluctuates with garbage collection.
  const third = Math.floor(sizes.length / 3);
  const earlySizeMiB = median(sizes.slice(third, third + 6));
  const finalSizeMiB = median(sizes.slice(-6));
  const growth = finalSizeMiB / earlySizeMiB;
  process.stdout.write(
    `${id}: ${earlySizeMiB.toFixed(0)} MiB after a third, ${finalSizeMiB.toFixed(0)} MiB at the end, ` +
      `${(100 * (growth - 1)).toFixed(1)} %\n`,
  );
  if (growth > growthMax && id !== 'client') process.exitCode = 1;
}
