import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as wait } from 'node:timers/promises';
import { TeardownScope } from '../fixtures/teardown-scope.ts';
import { TestCluster } from '../fixtures/test-cluster.ts';
import { until } from '../fixtures/until.ts';
import { processMemoryMiB } from './processes.ts';
import { readCpuTimeUs } from './queue-targets.ts';
import { parseStalls, startWithStallLogging } from './stalls.ts';

/*
 * `npm run bench -- many-jobs 1000000`: measures the server resources used by a large backlog of
 * jobs and by many idle workers.
 */

const perRequest = 10_000;
const payload = 'x'.repeat(254);
const workerCount = 1000;
const idleSeconds = 20;
const timeoutMs = 600_000;
const print = (text: string): void => void process.stdout.write(`${text}\n`);

export async function benchManyJobs(countText = '1000000'): Promise<void> {
  const scope = new TeardownScope();
  try {
    const cluster = await TestCluster.create(scope, { timing: 'default' });
    for (const id of cluster.ids) cluster.startServer(id);
    cluster.startGateway();
    await cluster.leader();
    await measureIdleWorkers(cluster);
    await cluster.kill(...cluster.ids);
    startWithStallLogging(cluster);
    await add(cluster, Number(countText));
    print(`resident memory: ${formatPerServer(cluster, processMemoryMiB)} MiB`);
    await measureRestart(cluster);
    print(`resident memory after restart: ${formatPerServer(cluster, processMemoryMiB)} MiB`);
    await measureSnapshotStall(cluster);
  } finally {
    await scope.end();
  }
}

const formatPerServer = (
  cluster: TestCluster,
  metric: (cluster: TestCluster, id: string) => number,
): string => cluster.ids.map(id => metric(cluster, id).toFixed(0)).join(', ');

/** Adds a backlog of `count` jobs. */
async function add(cluster: TestCluster, count: number): Promise<void> {
  const jobs = Array.from({ length: perRequest }, () => ({ type: 'work', payload }));
  const body = JSON.stringify(jobs);
  const startedAt = performance.now();
  for (let added = 0; added < count; added += perRequest) {
    const { status, body: responseBody } = await cluster.send('POST', '/v1/jobs', body);
    if (status === 201) continue;
    if (status !== 429 && status !== 503) throw new Error(`${status} ${responseBody}`);
    added -= perRequest;
    await wait(100);
  }
  const seconds = (performance.now() - startedAt) / 1000;
  print(`${count} jobs added in ${seconds.toFixed(0)} s, ${perRequest} at a time`);
}

/** Reports the longest event-loop stall of an otherwise idle server that writes a snapshot. */
async function measureSnapshotStall(cluster: TestCluster): Promise<void> {
  const isWriting = (id: string): boolean =>
    existsSync(join(cluster.folder, 'data', id, 'snapshot.new'));
  const [first = ''] = cluster.ids;
  // The next snapshot starts once the log has grown by the size of the previous snapshot.
  const largeBatch = [{ text: 'x'.repeat(4_000_000) }];
  let hasSnapshotStarted = false;
  const putLoop = (async () => {
    while (!hasSnapshotStarted) await cluster.put(largeBatch);
  })();
  while (!isWriting(first)) await wait(1);
  hasSnapshotStarted = true;
  await putLoop;
  // Exclude stalls caused by the last put.
  await wait(500);
  const before = cluster.output(first).length;
  await until('the snapshot to be written', () => !isWriting(first), timeoutMs);
  const { pause } = parseStalls([cluster.output(first).slice(before)]);
  print(`longest event-loop stall while writing a snapshot: ${pause} ms`);
}

/** Reports the time from restarting all servers to the first successful read. */
async function measureRestart(cluster: TestCluster): Promise<void> {
  await cluster.kill(...cluster.ids);
  const startedAt = performance.now();
  startWithStallLogging(cluster);
  await until(
    'a response after the restart',
    async () => (await cluster.get('/v1/queues')).status === 200,
    timeoutMs,
  );
  const seconds = (performance.now() - startedAt) / 1000;
  print(`restart after kill -9 of all servers, to the first response: ${seconds.toFixed(1)} s`);
}

/** Reports the CPU used while workers long-poll an empty queue. */
async function measureIdleWorkers(cluster: TestCluster): Promise<void> {
  let isStopped = false;
  const claim = async (worker: number): Promise<void> => {
    const body = JSON.stringify({ worker: `w${worker}`, queues: ['idle'], waitMs: 60_000 });
    while (!isStopped) await cluster.send('POST', '/v1/jobs/claim', body).catch(() => wait(100));
  };
  const workers = Array.from({ length: workerCount }, (_, worker) => claim(worker));
  await wait(5000);
  const cpuUs = (id: string): number => readCpuTimeUs([cluster.process(id)]);
  const ids = [...cluster.ids, 'client'];
  const before = ids.map(cpuUs);
  await wait(1000 * idleSeconds);
  const shares = ids.map((id, index) => {
    const share = (cpuUs(id) - (before[index] ?? 0)) / 1e6 / idleSeconds;
    return `${id} ${(100 * share).toFixed(1)} %`;
  });
  print(`${workerCount} idle workers: ${shares.join(', ')} of a core`);
  isStopped = true;
  const finalJob = { queue: 'idle', type: 'end' };
  await cluster.send('POST', '/v1/jobs', JSON.stringify(Array(workerCount).fill(finalJob)));
  await Promise.all(workers);
}
