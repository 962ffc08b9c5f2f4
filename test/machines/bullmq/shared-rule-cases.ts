import assert from 'node:assert/strict';
import { encodeUtf8 } from '../../../src/common/codec/byte-string.ts';
import { featureLevels } from '../../../src/common/feature-levels.ts';
import type { BullState } from '../../../src/machines/bullmq/job-view.ts';
import type { Operation } from '../../../src/machines/runtime/registry.ts';
import {
  addBullJobs,
  deduplicateBy,
  finishBullJob,
  newBullJob,
} from '../../fixtures/bullmq-operations.ts';
import type { Case } from '../../fixtures/cases.ts';
import { addJob, claimJobs, setPaused } from '../../fixtures/state-fillers.ts';
import { createDeadFlow, QueueLog } from '../jobs/kept-cases.ts';

/* The guarantees of our own API hold when BullMQ works on its jobs. */

const dayMs = 86_400_000;
const previousLevel = featureLevels.sharedJobRules - 1;

const listIds = ({ table }: QueueLog) => Array.from(table.entries(0), ([, { name }]) => name);

function clean(log: QueueLog, state: BullState): void {
  const action = { type: 'clean', state, untilMs: log.wallMs + dayMs } as const;
  log.do({ op: 'bullmq.sweep', queue: 'q', atMs: log.wallMs, action, limit: 10, from: undefined });
}

/** Repeats the operation as BullMQ does, and returns its last code. */
function obliterate(log: QueueLog): number {
  log.do(setPaused('q', true));
  const action = { type: 'obliterate', isForced: false } as const;
  for (;;) {
    const answer = log.answer({ op: 'bullmq.steerMany', queue: 'q', atMs: 0, action, limit: 10 });
    assert.ok(answer.op === 'bullmq.steerMany');
    if (!answer.hasMore) return answer.code;
  }
}

/** Our worker starts a wait of the next job, which then stays in BullMQ's state `delayed`. */
function delayWithStep(log: QueueLog, id: string, type: 'postpone' | 'fail'): void {
  log.do(claimJobs(`claim-${id}`, 1));
  const held = { id, token: log.table.find(id)?.run.token ?? 0, delayMs: dayMs };
  log.do(
    { op: 'jobs.reportSteps', reports: [{ ...held, type: 'sleep', name: 'nap' }] },
    { op: 'jobs.settle', words: [{ ...held, type, error: encodeUtf8('down'), isFinal: false }] },
  );
}

/** Claims the next job. Returns the operation with which a worker that keeps `count` jobs ends it. */
function fetchToFinish(log: QueueLog, type: 'completed' | 'failed', count: number): Operation {
  const move = finishBullJob(log.fetch() ?? '') as Extract<Operation, { op: 'bullmq.move' }>;
  const retention = { count, ageMs: undefined, limit: undefined };
  return { ...move, to: { type, result: '1', retention, metricPoints: 0 } };
}

export const sharedRuleCases: readonly Case[] = [
  {
    title: "BullMQ's clean skips delayed jobs that have started",
    run: () => {
      const cleanDelayed = (log: QueueLog) => {
        log.do(addJob('postponed'), addJob('new', { delayMs: dayMs }));
        log.work('postponed');
        log.do(addJob('suspended'), addJob('backoff'));
        delayWithStep(log, 'suspended', 'postpone');
        delayWithStep(log, 'backoff', 'fail');
        clean(log, 'delayed');
        return listIds(log);
      };
      assert.deepEqual(cleanDelayed(new QueueLog()), ['postponed', 'suspended', 'backoff']);
      assert.deepEqual(cleanDelayed(new QueueLog(previousLevel)), []);
    },
  },
  {
    title: "BullMQ's clean skips the prerequisite of a dead job",
    run: () => {
      const [log, oldLog] = [createDeadFlow(), createDeadFlow(previousLevel)];
      clean(log, 'completed');
      clean(oldLog, 'completed');
      assert.deepEqual([listIds(log), listIds(oldLog)], [['price', 'total'], ['total']]);
    },
  },
  {
    title: 'obliterate removes a dead flow, but no prerequisite of a dead job in another queue',
    run: () => {
      const log = createDeadFlow();
      assert.deepEqual([obliterate(log), listIds(log)], [0, []]);
      const after = { ids: ['price'], ifDead: 'wait' } as const;
      log.do(addJob('price'), addJob('total', { queue: 'other', after }));
      log.work('done');
      log.steer('cancel', 'total');
      assert.deepEqual([obliterate(log), listIds(log)], [3, ['price', 'total']]);
    },
  },
  {
    title: 'a duplicate does not replace a job that has steps',
    run: () => {
      const log = new QueueLog();
      const deduplication = deduplicateBy('order', { replaces: true });
      log.do(addBullJobs(newBullJob('first', { deduplication })));
      delayWithStep(log, 'q:first', 'postpone');
      log.do(addBullJobs(newBullJob('second', { deduplication })));
      assert.deepEqual(listIds(log), ['q:first']);
    },
  },
  {
    title: 'removeOnComplete keeps the prerequisite of a dead job, and goes on with younger jobs',
    run: () => {
      const log = createDeadFlow();
      for (const id of ['a', 'b', 'c', 'd']) {
        log.do(addJob(id));
        log.do(fetchToFinish(log, 'completed', 2));
      }
      assert.deepEqual(listIds(log), ['price', 'total', 'd']);
    },
  },
  {
    title: 'removeOnFail keeps a job that holds its ordered group',
    run: () => {
      const log = new QueueLog();
      log.configure({ groupOrdered: true });
      log.do(addJob('packed', { group: 'a' }), addJob('sent', { group: 'a' }));
      log.do(fetchToFinish(log, 'failed', 0));
      assert.deepEqual([listIds(log), log.fetch()], [['packed', 'sent'], undefined]);
    },
  },
  {
    title: 'a job that a BullMQ worker retries or delays stays first in its ordered group',
    run: () => {
      const targets = [
        { type: 'retried', isLifo: false },
        { type: 'delayed', delayMs: 0 },
      ] as const;
      for (const to of targets) {
        const log = new QueueLog();
        log.configure({ groupOrdered: true });
        log.do(addJob('packed', { group: 'a' }), addJob('sent', { group: 'a' }));
        log.do({ ...fetchToFinish(log, 'failed', 0), to } as Operation);
        assert.equal(log.fetch(), 'packed');
      }
    },
  },
  {
    title: 'a postponed job of an ordered group runs after the delay that BullMQ gives it',
    run: () => {
      const log = new QueueLog();
      log.configure({ groupOrdered: true });
      log.do(addBullJobs(newBullJob('packed')));
      log.work('postponed');
      const action = { type: 'delay', delayMs: 0 } as const;
      log.do({ op: 'bullmq.steer', queue: 'q', id: 'packed', atMs: 1, action });
      assert.equal(log.fetch(), 'packed');
    },
  },
  {
    title: 'the ID of our job stays taken after removeOnComplete, unless the transaction aborts',
    run: () => {
      const log = new QueueLog();
      log.do(addJob('charge'));
      const finish = fetchToFinish(log, 'completed', 0);
      log.transact({ success: [finish, { op: 'keys.guard', lock: 'free', token: 1 }] });
      assert.deepEqual([listIds(log), log.jobs.doneIds.size], [['charge'], 0]);
      log.do(finish, addJob('charge'));
      log.do(addJob('charge'));
      assert.deepEqual(listIds(log), []);
    },
  },
  {
    title: 'our job uses an attempt each time that its BullMQ worker is lost',
    run: () => {
      const countRuns = (maxAttempts: number, isRecovered: boolean, level?: number) => {
        const log = new QueueLog(level);
        log.configure({ defaults: { maxAttempts } });
        log.do(addJob('charge'));
        let runCount = 0;
        // BullMQ fails a job with a deferred failure instead of running it.
        while (!log.table.find('charge')?.bull?.deferredFailure && log.fetch() !== undefined) {
          runCount += 1;
          log.pass(1000);
          if (isRecovered) log.do({ op: 'bullmq.recover', queue: 'q', stallsMax: 1 });
          log.pass(1000);
          log.pass(dayMs);
        }
        return [runCount, log.table.find('charge')?.state];
      };
      for (const isRecovered of [true, false]) {
        assert.deepEqual(countRuns(1, isRecovered), [1, 'dead']);
        assert.deepEqual(countRuns(3, isRecovered), [3, 'dead']);
        assert.deepEqual(countRuns(1, isRecovered, previousLevel), [2, 'ready']);
      }
    },
  },
];
