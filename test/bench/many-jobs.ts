import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as wait } from 'node:timers/promises';
import { Owner } from '../fixtures/owner.ts';
import { TestCluster } from '../fixtures/test-cluster.ts';
import { until } from '../fixtures/until.ts';
import { cpuOfProcesses } from './job-peers.ts';
import { pausesIn, startTelling } from './pauses.ts';
import { memoryOf } from './processes.ts';

/*
 * `npm run bench -- many-jobs 1000000`: measures the server resources used by a large backlog of
 * jobs and by many idle workers.
 */

const perRequest = 10_000;
const payload = 'x'.repeat(254);
const workerCount = 1000;
const restSeconds = 20;
const patienceMs = 600_000;
const print = (text: string): void => void process.stdout.write(`${text}\n`);

export async function benchManyJobs(countText = '1000000'): Promise<void> {
  const owner = new Owner();
  try {
    const cluster = await TestCluster.create(owner, { timing: 'default' });
    for (const id of cluster.ids) cluster.startServer(id);
    cluster.startClient();
    await cluster.leader();
    await tellIdleWorkers(cluster);
    await cluster.kill(...cluster.ids);
    startTelling(cluster);
    await add(cluster, Number(countText));
    print(`resident memory: ${each(cluster, memoryOf)} MiB`);
    await tellRestart(cluster);
    print(`resident memory after restart: ${each(cluster, memoryOf)} MiB`);
    await tellSnapshot(cluster);
  } finally {
    await owner.end();
  }
}

const each = (cluster: TestCluster, figure: (cluster: TestCluster, id: string) => number): string =>
  cluster.ids.map(id => figure(cluster, id).toFixed(0)).join(', ');

/** Adds a backlog of `count` jobs. */
async function add(cluster: TestCluster, count: number): Promise<void> {
  const jobs = Array.from({ length: perRequest }, () => ({ type: 'work', payload }));
  const body = JSON.stringify(jobs);
  const startedAt = performance.now();
  for (let added = 0; added < count; added += perRequest) {
    const { status, body: answer } = await cluster.send('POST', '/v1/jobs', body);
    if (status === 201) continue;
    if (status !== 429 && status !== 503) throw new Error(`${status} ${answer}`);
    added -= perRequest;
    await wait(100);
  }
  const seconds = (performance.now() - startedAt) / 1000;
  print(`${count} jobs added in ${seconds.toFixed(0)} s, ${perRequest} at a time`);
}

/** Reports the longest event-loop stall of an otherwise idle server that writes a snapshot. */
async function tellSnapshot(cluster: TestCluster): Promise<void> {
  const isWriting = (id: string): boolean =>
    existsSync(join(cluster.folder, 'data', id, 'snapshot.new'));
  const [first = ''] = cluster.ids;
  // The next snapshot starts once the log has grown by the size of the previous snapshot.
  const large = [{ text: 'x'.repeat(4_000_000) }];
  let isBegun = false;
  const putting = (async () => {
    while (!isBegun) await cluster.put(large);
  })();
  while (!isWriting(first)) await wait(1);
  isBegun = true;
  await putting;
  // Exclude stalls caused by the last put.
  await wait(500);
  const before = cluster.output(first).length;
  await until('the snapshot to be written', () => !isWriting(first), patienceMs);
  const { pause } = pausesIn([cluster.output(first).slice(before)]);
  print(`longest event-loop stall while writing a snapshot: ${pause} ms`);
}

/** Reports the time from restarting all servers to the first successful read. */
async function tellRestart(cluster: TestCluster): Promise<void> {
  await cluster.kill(...cluster.ids);
  const startedAt = performance.now();
  startTelling(cluster);
  await until(
    'a response after the restart',
    async () => (await cluster.get('/v1/queues')).status === 200,
    patienceMs,
  );
  const seconds = (performance.now() - startedAt) / 1000;
  print(`restart after kill -9 of all servers, to the first response: ${seconds.toFixed(1)} s`);
}

/** Reports the CPU used while workers long-poll an empty queue. */
async function tellIdleWorkers(cluster: TestCluster): Promise<void> {
  let isOver = false;
  const claim = async (worker: number): Promise<void> => {
    const body = JSON.stringify({ worker: `w${worker}`, queues: ['idle'], waitMs: 60_000 });
    while (!isOver) await cluster.send('POST', '/v1/jobs/claim', body).catch(() => wait(100));
  };
  const workers = Array.from({ length: workerCount }, (_, worker) => claim(worker));
  await wait(5000);
  const of = (id: string): number => cpuOfProcesses([cluster.process(id)]);
  const ids = [...cluster.ids, 'client'];
  const before = ids.map(of);
  await wait(1000 * restSeconds);
  const shares = ids.map((id, place) => {
    const share = (of(id) - (before[place] ?? 0)) / 1e6 / restSeconds;
    return `${id} ${(100 * share).toFixed(1)} %`;
  });
  print(`${workerCount} idle workers: ${shares.join(', ')} of a core`);
  isOver = true;
  const one = { queue: 'idle', type: 'end' };
  await cluster.send('POST', '/v1/jobs', JSON.stringify(Array(workerCount).fill(one)));
  await Promise.all(workers);
}
