import assert from 'node:assert/strict';
import { setImmediate as nextIteration } from 'node:timers/promises';
import type { DeliveredJob, QueueBody } from '../../../src/sdk/jobs/backend/backend.ts';
import type { ClaimedJob } from '../../../src/sdk/jobs/worker/claimed-job.ts';
import { PrefetchBuffer, prefetchWaitMaxMs } from '../../../src/sdk/jobs/worker/prefetch-buffer.ts';
import { QueueLimits } from '../../../src/sdk/jobs/worker/queue-limits.ts';
import type { Case } from '../../fixtures/cases.ts';

/** A buffer for three jobs, on a clock that the test sets. */
function createBuffer() {
  const clock = { nowMs: 0 };
  const released: string[] = [];
  const buffer = new PrefetchBuffer({
    capacity: 3,
    isAllowed: () => true,
    release: job => released.push(job.body.id),
    now: () => clock.nowMs,
  });
  // Without its timer, the buffer behaves as it does on a blocked event loop.
  buffer.close();
  const offer = (id: string, fields: Partial<DeliveredJob> = {}): AbortController => {
    const body = { id, attempt: 1, max_attempts: 3, lease_ms: 30_000, timeout_ms: null, ...fields };
    const controller = new AbortController();
    buffer.offer({ body, controller } as ClaimedJob);
    return controller;
  };
  return { buffer, clock, released, offer, take: () => buffer.take()?.body.id };
}

/** Returns whether a worker may prefetch if the second of its queues has these settings. */
async function allowsPrefetch(settings: Partial<QueueBody> | Error): Promise<boolean> {
  const unlimited = { rate: null, concurrency: null, group_concurrency: null };
  const queue = async (name: string) => {
    if (name === 'second' && settings instanceof Error) throw settings;
    return { ...unlimited, ...(name === 'second' && settings) } as QueueBody;
  };
  const errors: unknown[] = [];
  const listener = {
    onUnlimited: () => undefined,
    onError: (error: unknown) => errors.push(error),
  };
  const limits = new QueueLimits({ queue }, ['first', 'second'], listener);
  assert.equal(limits.areUnlimited(), false, 'the settings are not known yet');
  await nextIteration();
  assert.deepEqual(errors, settings instanceof Error ? [settings] : []);
  return limits.areUnlimited();
}

const jobsThatCannotWait: Readonly<Record<string, Partial<DeliveredJob>>> = {
  'has a timeout': { timeout_ms: 60_000 },
  'is on its last attempt': { attempt: 3 },
  'has a short lease': { lease_ms: 2999 },
};

export const prefetchCases: readonly Case[] = [
  {
    title: 'the prefetch buffer keeps jobs in order, and releases those beyond its capacity',
    run: () => {
      const { offer, take, released } = createBuffer();
      for (const id of ['a', 'b', 'c', 'd']) offer(id);
      assert.deepEqual([take(), take(), take(), take()], ['a', 'b', 'c', undefined]);
      assert.deepEqual(released, ['d']);
    },
  },
  ...Object.entries(jobsThatCannotWait).map(([condition, fields]) => ({
    title: `the prefetch buffer releases a job that ${condition}, and the jobs after it`,
    run: () => {
      const { offer, take, released } = createBuffer();
      offer('a');
      offer('b', fields);
      offer('c');
      assert.deepEqual(released, ['b', 'c']);
      assert.deepEqual([take(), take()], ['a', undefined]);
    },
  })),
  {
    title:
      'an overdue prefetched job is released instead of started, and prefetching resumes later',
    run: () => {
      const { buffer, clock, offer, take, released } = createBuffer();
      for (const id of ['a', 'b', 'c']) offer(id);
      clock.nowMs = prefetchWaitMaxMs - 1;
      assert.equal(take(), 'a');
      clock.nowMs = prefetchWaitMaxMs;
      assert.equal(take(), undefined);
      assert.deepEqual(released, ['b', 'c']);
      assert.equal(buffer.countFree(), 0);
      clock.nowMs += 5000;
      assert.equal(buffer.countFree(), 3);
    },
  },
  {
    title: 'a prefetched job that was cancelled or lost does not start',
    run: () => {
      const { offer, take } = createBuffer();
      offer('a').abort();
      offer('b');
      assert.equal(take(), 'b');
    },
  },
  {
    title: 'a worker prefetches only if it has read that none of its queues limits claims',
    run: async () => {
      assert.equal(await allowsPrefetch({}), true);
      const limits = [
        { rate: { count: 9, per_ms: 9 } },
        { concurrency: 9 },
        { group_concurrency: 9 },
      ];
      for (const settings of [...limits, new Error('denied')])
        assert.equal(await allowsPrefetch(settings), false);
    },
  },
];
