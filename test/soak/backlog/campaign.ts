import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { Queue, Worker } from 'bullmq';
import { createBackendFactory } from '../../../src/sdk/bullmq/index.ts';
import { createClient } from '../../../src/sdk/client.ts';
import { startCluster } from '../../../src/testing/index.ts';

/*
 * `npm run soak -- backlog [JOBS]` fills a BullMQ queue on three servers with default settings, lists
 * it, cleans a tenth, and works off the rest while the leader is killed.
 */

const total = Number(process.argv[3] ?? 1_000_000);
const oldCount = Math.floor(total / 10);
const pageJobs = 2000;
const dayMs = 86_400_000;

const cluster = await startCluster();
const client = createClient({ endpoints: cluster.endpoints });
const factory = createBackendFactory(client) as never;
const options = { connection: {} };
const queue = new Queue('backlog', options, factory);

type Status = { readonly term: number; readonly health: string };
const readStatus = (): Promise<Status> =>
  Promise.any(
    cluster.endpoints.map(
      async url => (await fetch(`${url}/v1/cluster`)).json() as Promise<Status>,
    ),
  );

/** Runs a phase beside a second client that writes a key ten times a second. */
async function runPhase(
  name: string,
  elections: number,
  run: () => Promise<unknown>,
): Promise<void> {
  const before = await readStatus();
  const startMs = performance.now();
  let isRunning = true;
  let slowestMs = 0;
  const neighbour = (async () => {
    for (; isRunning; await sleep(100)) {
      const writeMs = performance.now();
      await client.kv.put('neighbour', name);
      slowestMs = Math.max(slowestMs, performance.now() - writeMs);
    }
  })();
  await run();
  const seconds = (performance.now() - startMs) / 1000;
  isRunning = false;
  await neighbour;
  const { term, health } = await readStatus();
  process.stdout.write(
    `${name}: ${seconds.toFixed(1)} s, ${term - before.term} elections, slowest other write ${Math.round(slowestMs)} ms, ${health}\n`,
  );
  if (term - before.term > elections) process.exitCode = 1;
}

async function fill(): Promise<void> {
  for (let first = 0; first < total; first += pageJobs) {
    const jobs = Array.from({ length: Math.min(pageJobs, total - first) }, (_, offset) => {
      const user = first + offset;
      // The old jobs are last, so that the clean must pass all others.
      const opts = user < total - oldCount ? {} : { timestamp: Date.now() - 2 * dayMs };
      return { name: 'send', data: { user, template: 'welcome' }, opts };
    });
    await queue.addBulk(jobs);
  }
}

async function list(): Promise<void> {
  for (let first = 0; first < total; first += 50_000) {
    const jobs = await queue.getWaiting(first, first + 49_999);
    assert.equal(jobs.length, Math.min(50_000, total - first));
    assert.ok(jobs.every(({ data }, offset) => data.user === first + offset));
  }
}

async function workOff(): Promise<void> {
  const count = total - oldCount;
  const runs = new Uint8Array(count);
  let runCount = 0;
  const handle = async ({ data: { user } }: { readonly data: { readonly user: number } }) => {
    runs[user] = (runs[user] ?? 0) + 1;
    runCount += 1;
  };
  const worker = new Worker('backlog', handle, { ...options, concurrency: 200 }, factory);
  worker.on('error', error => process.stdout.write(`worker error: ${error.message}\n`));
  while (runCount < count / 3) await sleep(100);
  await cluster.restart(await cluster.killLeader());
  while ((await queue.getJobCountByTypes('waiting', 'active')) > 0) await sleep(500);
  await worker.close();
  assert.equal(runs.filter(times => times !== 1).length, 0, 'jobs that did not run exactly once');
  assert.equal(await queue.getCompletedCount(), count);
}

try {
  await runPhase(`add ${total} jobs`, 0, fill);
  await runPhase('list all', 0, list);
  await runPhase(`clean ${oldCount}`, 0, async () =>
    assert.equal((await queue.clean(dayMs, 0, 'wait')).length, oldCount),
  );
  await runPhase('work off through a leader kill', 1, workOff);
} finally {
  await queue.close();
  await client.close();
  await cluster.stop();
}
