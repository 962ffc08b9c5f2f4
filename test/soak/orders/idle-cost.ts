import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { Queue } from '../../../src/sdk/jobs/index.ts';
import { readCpuTimeUs } from '../../bench/queue-targets.ts';
import type { TeardownScope } from '../../fixtures/teardown-scope.ts';
import type { TestCluster } from '../../fixtures/test-cluster.ts';
import { until } from '../../fixtures/until.ts';
import { queueName } from './order.ts';
import { WorkerPool } from './worker-pool.ts';

const pageJobs = 1000;
const waitMaxMs = 600_000;

/** Prints the cost of an idle cluster with one worker, without and with jobs that wait in `receive`. */
export async function reportIdleCost(
  scope: TeardownScope,
  cluster: TestCluster,
  { count, periodMs, ledger }: { count: number; periodMs: number; ledger: string },
): Promise<void> {
  const queue = new Queue(cluster.url, queueName);
  scope.teardown(() => queue.close());
  const workers = new WorkerPool([cluster.url], { ledger, handlerVersion: 2, concurrency: 500 });
  scope.teardown(() => workers.close());
  await workers.waitForWorker();
  await measureIdle(cluster, 'no waiting jobs', periodMs);

  for (let first = 0; first < count; first += pageJobs) {
    const jobs = Array.from({ length: Math.min(pageJobs, count - first) }, (_, offset) => ({
      type: 'wait',
      id: `wait-${first + offset}`,
      data: null,
    }));
    await queue.addBulk(jobs);
  }
  const areWaiting = async (): Promise<boolean> => (await queue.counts()).scheduled === count;
  await until(`${count} jobs to wait`, areWaiting, waitMaxMs);
  await measureIdle(cluster, `${count} waiting jobs`, periodMs);

  assert.ok(await areWaiting(), 'a job stopped waiting without a message');
  await queue.send('wait-0', 'approval', 'awake');
  assert.equal((await queue.finished('wait-0', { waitMs: waitMaxMs })).result, 'awake');
}

async function measureIdle(cluster: TestCluster, label: string, periodMs: number): Promise<void> {
  // Snapshots and garbage collection that the earlier load caused are not a cost of waiting.
  await sleep(periodMs / 2);
  const before = await cluster.view();
  const readCpuMs = (id: string): number => readCpuTimeUs([cluster.process(id)]) / 1000;
  const starts = cluster.ids.map(id => ({ id, cpuMs: readCpuMs(id) }));
  await sleep(periodMs);
  const servers = starts.map(
    ({ id, cpuMs }) =>
      `${id}${id === before.leader ? ' (leader)' : ''} ${Math.round(readCpuMs(id) - cpuMs)} ms`,
  );
  const after = await cluster.view();
  console.log(
    `idle for ${periodMs / 1000} s with ${label}: CPU ${servers.join(', ')}; ${after.commit_index - before.commit_index} log entries, ${after.term - before.term} elections`,
  );
}
