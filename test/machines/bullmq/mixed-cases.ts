import assert from 'node:assert/strict';
import { toConfigureTransaction } from '../../../src/api/jobs/queue-settings.ts';
import type { NewBullJob } from '../../../src/machines/bullmq/records.ts';
import type { Operation } from '../../../src/machines/runtime/registry.ts';
import {
  addBullJobs,
  finishBullJob,
  newBullJob,
  scheduleBullJob,
} from '../../fixtures/bullmq-operations.ts';
import type { Case } from '../../fixtures/cases.ts';
import { addJob, claimJobs, setPaused } from '../../fixtures/state-fillers.ts';
import { BullmqLog } from './bullmq-log.ts';

/* A job behaves the same whichever API looks at it. */

const dayMs = 86_400_000;

function createFlow(
  count: number,
  fields: Partial<NewBullJob> = {},
  onFailure: 'wait' | 'fail' = 'wait',
): BullmqLog {
  const log = new BullmqLog();
  const parent = { queue: 'q', id: 'root', onFailure };
  const children = Array.from({ length: count }, (_, index) =>
    newBullJob(`c${index}`, { parent, ...fields }),
  );
  log.do(addBullJobs(newBullJob('root', { hasChildren: true }), ...children));
  return log;
}

const steer = (action: 'cancel' | 'retry', id: string): Operation => ({
  op: 'jobs.steer',
  action,
  ids: [id],
});

function setRetention(log: BullmqLog, settings: object): void {
  const operation = setPaused('q', false) as Extract<Operation, { op: 'jobs.configure' }>;
  log.do({ ...operation, settings: { ...operation.settings, ...settings } });
}

function finishJobs(log: BullmqLog, count: number): void {
  log.do(addBullJobs(...Array.from({ length: count }, () => newBullJob(undefined))));
  for (let id = log.fetch(); id !== undefined; id = log.fetch()) log.do(finishBullJob(id));
}

function countDoneAfter(log: BullmqLog, ms: number): number {
  log.wallMs += ms;
  log.tick();
  log.tick();
  return log.table.countOf('done');
}

export const mixedCases: readonly Case[] = [
  {
    title: "our API reads the results of all of a BullMQ parent's children, also of removed ones",
    run: () => {
      const log = createFlow(1200, {
        keepCompleted: { count: 0, ageMs: undefined, limit: undefined },
      });
      for (let count = 0; count < 1200; count += 1)
        log.do(finishBullJob(log.fetch() ?? '', { result: '2' }));
      const first = log.query('jobs.parents', { id: 'q:root', from: 0 }).found;
      const second = log.query('jobs.parents', { id: 'q:root', from: first?.next ?? 0 }).found;
      const all = [...(first?.parents ?? []), ...(second?.parents ?? [])];
      assert.equal(second?.next, undefined);
      assert.equal(new Set(all.map(({ id }) => id)).size, 1200);
      assert.deepEqual(all[0], { id: 'q:c0', state: 'done', result: '2' });
      assert.equal(log.query('jobs.get', { id: 'q:root' }).found?.after.length, 1000);
    },
  },
  {
    title: 'BullMQ reads the results of the jobs that one of ours runs after',
    run: () => {
      const log = new BullmqLog();
      log.do(addJob('a'), addJob('sum', { after: { ids: ['a'], ifDead: 'wait' } }));
      log.do(finishBullJob(log.fetch() ?? '', { result: '7' }));
      const page = { queue: 'q', id: 'sum', status: 'processed', skip: 0, limit: 10 } as const;
      assert.deepEqual(log.query('bullmq.children', page), {
        items: [{ queue: 'q', id: 'a', value: '7' }],
        total: 1,
      });
    },
  },
  {
    title: 'a parent that is cancelled and retried waits for its children again',
    run: () => {
      const log = createFlow(1);
      log.do(steer('cancel', 'q:root'));
      log.do(steer('retry', 'q:root'));
      assert.deepEqual(log.list('waiting-children'), ['root']);
      log.do(finishBullJob(log.fetch() ?? ''));
      assert.equal(log.fetch(), 'root');
    },
  },
  {
    title: 'our worker does not get a retried parent whose child has failed it',
    run: () => {
      const log = createFlow(1, {}, 'fail');
      log.do(steer('cancel', 'q:c0'));
      log.do(claimJobs('first', 1));
      log.do(steer('retry', 'q:root'));
      assert.deepEqual(log.answer(claimJobs('second', 1)), { op: 'jobs.claim', tokens: [] });
      assert.match(
        log.table.find('q:root')?.bull?.failedReason ?? '',
        /q:c0 failed; retry it first/,
      );
    },
  },
  {
    title:
      'on a BullMQ queue, keepMs sets no limit on the number of jobs, and keep none on their age',
    run: () => {
      const byAge = new BullmqLog();
      setRetention(byAge, { keepMs: 30 * dayMs });
      finishJobs(byAge, 1100);
      assert.deepEqual(
        [countDoneAfter(byAge, 29 * dayMs), countDoneAfter(byAge, dayMs)],
        [1100, 0],
      );
      const byCount = new BullmqLog();
      setRetention(byCount, { keep: { done: 2, dead: 2, cancelled: 2, expired: 2 } });
      finishJobs(byCount, 5);
      assert.deepEqual(
        [countDoneAfter(byCount, 10_000), countDoneAfter(byCount, 30 * dayMs)],
        [2, 2],
      );
    },
  },
  {
    title: 'on a BullMQ queue, keep sets no limit on the states that it omits',
    run: () => {
      const log = new BullmqLog();
      log.do(...toConfigureTransaction('q', { keep: { dead: 2 } }).success);
      finishJobs(log, 1100);
      assert.equal(countDoneAfter(log, 30 * dayMs), 1100);
    },
  },
  {
    title: "a scheduler's job is exempt from the limit on stalls only while the scheduler exists",
    run: () => {
      const log = new BullmqLog();
      log.do(scheduleBullJob('s'));
      log.do({
        op: 'bullmq.steer',
        queue: 'q',
        id: 'repeat:s:2000',
        atMs: 1000,
        action: { type: 'promote' },
      });
      const stall = (): string | undefined => {
        log.fetch();
        log.wallMs += 1000;
        log.do({ op: 'bullmq.recover', queue: 'q', stallsMax: 0 });
        return log.table.find('q:repeat:s:2000')?.bull?.deferredFailure;
      };
      assert.equal(stall(), undefined);
      log.do({ op: 'bullmq.unschedule', queue: 'q', id: 's' });
      assert.match(stall() ?? '', /stalled more than/);
    },
  },
  {
    title: "our API shows a job's BullMQ priority",
    run: () => {
      const log = new BullmqLog();
      log.do(addBullJobs(newBullJob('a', { priority: 7 }), newBullJob('b')));
      const priorities = ['q:a', 'q:b'].map(id => log.query('jobs.get', { id }).found?.priority);
      assert.deepEqual(priorities, [7, 500]);
    },
  },
];
