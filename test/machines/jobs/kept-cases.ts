import assert from 'node:assert/strict';
import { requireActionDone } from '../../../src/api/jobs/job-problems.ts';
import { toConfigureTransaction, toSettingsBody } from '../../../src/api/jobs/queue-settings.ts';
import { encodeUtf8 } from '../../../src/common/codec/byte-string.ts';
import { servedLevelMin, supportedFeatureLevel } from '../../../src/common/feature-levels.ts';
import { listKeptJobConditions } from '../../../src/host/jobs/kept-jobs.ts';
import type { NewJob } from '../../../src/machines/jobs/add.ts';
import type { AdminAction } from '../../../src/machines/jobs/operations/admin-operations.ts';
import type { BulkCursor } from '../../../src/machines/jobs/operations/bounded-operations.ts';
import type { JobCursor } from '../../../src/machines/jobs/queue-index.ts';
import type { JobsState } from '../../../src/machines/jobs/state.ts';
import { nextDueMs } from '../../../src/machines/runtime/replicated-state.ts';
import { addBullJobs, newBullJob } from '../../fixtures/bullmq-operations.ts';
import type { Case } from '../../fixtures/cases.ts';
import { addJob, claimJobs, newJob } from '../../fixtures/state-fillers.ts';
import { BullmqLog } from '../bullmq/bullmq-log.ts';

const minuteMs = 60_000;
const dayMs = 86_400_000;
const firstPage: JobCursor = { line: 0, place: 0 };
const firstBulkPage: BulkCursor = { ...firstPage, startToken: 0 };
const after = (...ids: string[]) => ({ after: { ids, ifDead: 'wait' } }) as const;

/** A log with one queue, `q`. */
export class QueueLog extends BullmqLog {
  get jobs(): JobsState {
    return this.state.states['jobs'] as JobsState;
  }

  configure(settings: Parameters<typeof toConfigureTransaction>[1]) {
    this.do(...toConfigureTransaction('q', settings).success);
    return toSettingsBody(this.query('jobs.queues', { queue: 'q' }).queues[0]?.settings);
  }

  addMany(prefix: string, count: number, fields: Partial<NewJob> = {}): void {
    const jobs = Array.from({ length: count }, (_, index) => newJob(`${prefix}${index}`, fields));
    this.do({ op: 'jobs.add', jobs });
  }

  /** Claims up to `max` jobs, ends them, and returns their IDs. */
  work(outcome: 'done' | 'dead' | 'postponed', max = 1000): string[] {
    const claim = `claim-${this.state.appliedIndex}`;
    this.do(claimJobs(claim, max));
    const claims = this.table
      .claimed(claim)
      .map(({ name = '', run }) => ({ id: name, token: run.token }));
    const report = (
      {
        done: { type: 'complete', result: undefined },
        dead: { type: 'fail', error: encodeUtf8('down'), isFinal: true, delayMs: undefined },
        postponed: { type: 'postpone', delayMs: dayMs },
      } as const
    )[outcome];
    this.do({ op: 'jobs.settle', words: claims.map(held => ({ ...held, ...report })) });
    return claims.map(({ id }) => id);
  }

  steer(action: AdminAction, id: string) {
    const answer = this.answer({ op: 'jobs.steer', action, ids: [id] });
    return answer.op === 'jobs.steer' ? answer : assert.fail();
  }

  clean(state: 'done' | 'scheduled'): void {
    this.do({ op: 'jobs.clean', queue: 'q', state, olderThanMs: 0, limit: 1000, from: firstPage });
  }

  pass(durationMs: number): void {
    this.wallMs += durationMs;
    do this.tick();
    while ((nextDueMs(this.state) ?? Number.POSITIVE_INFINITY) <= this.state.clock.nowMs);
    this.open();
  }
}

/** The job `total` is dead, and its prerequisite `price` is done. */
export function createDeadFlow(level?: number): QueueLog {
  const log = new QueueLog(level);
  log.do(addJob('price'), addJob('total', after('price')));
  log.work('done');
  log.work('dead');
  return log;
}

function createHeldGroup(level?: number): QueueLog {
  const log = new QueueLog(level);
  log.configure({ groupOrdered: true, keepMs: dayMs });
  log.do(addJob('packed', { group: 'a' }), addJob('sent', { group: 'a' }));
  assert.deepEqual(log.work('dead'), ['packed']);
  return log;
}

export const keptCases: readonly Case[] = [
  {
    title: 'jobs that ended without success stay by default, and a queue can limit them',
    run: () => {
      const log = new QueueLog();
      log.addMany('expired', 1100, { ttlMs: 1 });
      log.pass(10);
      for (let batch = 0; batch < 11; batch += 1) {
        log.addMany(`dead-${batch}-`, 1000);
        log.work('dead');
      }
      log.pass(400 * dayMs);
      assert.deepEqual([log.table.countOf('dead'), log.table.countOf('expired')], [11_000, 1100]);
      log.configure({ keepMs: dayMs });
      log.do(addJob('limited'));
      log.work('dead');
      log.pass(dayMs);
      assert.equal(log.table.find('limited'), undefined);
    },
  },
  {
    title: 'a dead job of the previous level stays after the upgrade, unless its queue has keepMs',
    run: () => {
      const outcomes = [{}, { keepMs: dayMs }].flatMap(settings =>
        [servedLevelMin, supportedFeatureLevel].map(level => {
          const log = new QueueLog(servedLevelMin);
          log.configure(settings);
          log.do(addJob('old'));
          log.work('dead');
          log.restart();
          log.run({ type: 'raiseLevel', level });
          log.pass(8 * dayMs);
          return log.table.find('old')?.state;
        }),
      );
      assert.deepEqual(outcomes, [undefined, 'dead', undefined, undefined]);
    },
  },
  {
    title: 'the prerequisites of a dead job survive retention and cleaning, within the count',
    run: () => {
      const log = createDeadFlow();
      log.configure({ keep: { done: 3 } });
      log.restart();
      log.addMany('other', 50);
      log.work('done');
      log.pass(minuteMs);
      assert.equal(log.table.countOf('done'), 3);
      log.pass(30 * dayMs);
      log.clean('done');
      assert.equal(requireActionDone('total', 'retry', log.steer('retry', 'total')), 'ready');
    },
  },
  {
    title: 'a retry is refused if a prerequisite has been removed',
    run: () => {
      const log = createDeadFlow();
      log.steer('remove', 'price');
      assert.throws(
        () => requireActionDone('total', 'retry', log.steer('retry', 'total')),
        /prerequisites/,
      );
      const selector = { queue: 'q', state: 'dead', olderThanMs: 0, from: firstPage } as const;
      log.do({ op: 'jobs.steerMany', action: 'retry', ...selector });
      const fromStep = { op: 'jobs.steerStep', action: 'retry', id: 'total', name: 's' } as const;
      assert.match(JSON.stringify(log.transact({ success: [fromStep] })), /prerequisiteRemoved/);
      assert.equal(log.table.find('total')?.state, 'dead');
    },
  },
  {
    title: 'the ID of a done job stays taken for a day after retention has removed the job',
    run: () => {
      const log = new QueueLog();
      log.configure({ keep: { done: 0 } });
      log.do(addJob('bill'));
      const { number } = log.table.find('bill') ?? {};
      log.work('done');
      log.pass(minuteMs);
      log.restart();
      log.pass(dayMs - minuteMs);
      const jobs = [{ number, state: 'done', isDuplicate: true }];
      assert.deepEqual(log.answer(addJob('bill')), { op: 'jobs.add', jobs });
      const other = addJob('bill', { type: 'other' });
      assert.match(JSON.stringify(log.transact({ success: [other] })), /idConflict 0 \d+"/);
      assert.equal(log.table.size, 0);
      log.pass(minuteMs);
      log.do(other);
      assert.equal(log.table.find('bill')?.state, 'ready');
    },
  },
  {
    title: 'remembered IDs make room at a quarter of the quota, but not in their first ten minutes',
    run: () => {
      const log = new QueueLog();
      log.configure({ keep: { done: 0 } });
      const finish = (prefix: string, count: number): number => {
        log.addMany(prefix, count);
        log.work('done');
        log.state.quotaBytes = 20_000;
        log.pass(minuteMs);
        log.state.quotaBytes = undefined;
        return log.jobs.doneIds.sizeBytes;
      };
      assert.ok(finish('early', 200) > 10_000);
      log.pass(10 * minuteMs);
      assert.ok(finish('late', 50) <= 5000);
    },
  },
  {
    title: 'a dead job holds its ordered group until it is retried or removed',
    run: () => {
      for (const [action, order] of [
        ['retry', 'packed,sent'],
        ['remove', 'sent'],
      ] as const) {
        const log = createHeldGroup();
        log.restart();
        log.pass(2 * dayMs);
        log.do(addJob('other', { group: 'b' }));
        assert.deepEqual(log.work('done'), ['other']);
        assert.match(listKeptJobConditions(log.state)[0]?.cause ?? '', /"packed" holds/);
        log.steer(action, 'packed');
        assert.equal([...log.work('done'), ...log.work('done')].join(), order);
        assert.deepEqual(listKeptJobConditions(log.state), []);
      }
    },
  },
  {
    title: 'a job that died at the previous level does not stop its group after the upgrade',
    run: () => {
      const log = createHeldGroup(servedLevelMin);
      log.run({ type: 'raiseLevel', level: supportedFeatureLevel });
      assert.deepEqual(log.work('done'), ['sent']);
    },
  },
  {
    title:
      'finished jobs are reported from a quarter of the quota on, with the command that frees it',
    run: () => {
      const log = new QueueLog();
      log.addMany('job', 100);
      log.work('dead');
      const { bytes = 0 } = log.table.queue('q')?.finished ?? {};
      assert.deepEqual(listKeptJobConditions({ ...log.state, quotaBytes: 5 * bytes }), []);
      const [report] = listKeptJobConditions({ ...log.state, quotaBytes: 4 * bytes });
      assert.match(report?.remedy ?? '', /queue clean q --state dead/);
    },
  },
  {
    title: 'a bulk retry skips the jobs that die between its pages',
    run: () => {
      for (const groupOrdered of [false, true]) {
        const log = new QueueLog();
        log.configure({ groupOrdered });
        for (const prefix of ['first', 'second']) {
          const jobs = Array.from({ length: 1500 }, (_, index) =>
            newJob(`${prefix}${index}`, { group: `g${index}` }),
          );
          log.do({ op: 'jobs.add', jobs });
        }
        log.work('dead');
        log.work('dead', 500);
        let total = 0;
        for (
          let from: BulkCursor | undefined = firstBulkPage;
          from !== undefined && total < 5000;
        ) {
          const selector = { queue: 'q', state: 'dead', olderThanMs: 0 } as const;
          const page = log.answer({ op: 'jobs.steerEarlier', action: 'retry', ...selector, from });
          assert.ok(page.op === 'jobs.steerEarlier');
          total += page.count;
          from = page.next;
          if (groupOrdered) log.work('done');
          log.work('dead');
        }
        assert.equal(total, 1500);
      }
    },
  },
  ...(['cancel', 'clean'] as const).map(action => ({
    title: `a bulk ${action} of ready jobs covers all earlier ones, and none that arrive between its pages`,
    run: () => {
      const log = new QueueLog();
      const addEverywhere = (prefix: string): void => {
        for (const priority of [900, 501, 500, 1])
          log.addMany(`${prefix}-${priority}-`, 600, { priority });
        // Each goes to the front of its priority, which is the back of the rank before it.
        log.do(
          addBullJobs(
            ...[0, 7].map(priority =>
              newBullJob(`${prefix}-${priority}`, { priority, isLifo: true }),
            ),
          ),
        );
      };
      addEverywhere('old');
      const oldCount = log.table.size;
      const selector = { queue: 'q', state: 'ready', olderThanMs: 0 } as const;
      let pageCount = 0;
      for (let from: BulkCursor | undefined = firstBulkPage; from !== undefined;) {
        const page = log.answer(
          action === 'clean'
            ? { op: 'jobs.cleanEarlier', ...selector, limit: 1000, from }
            : { op: 'jobs.steerEarlier', action, ...selector, from },
        );
        assert.ok(page.op === 'jobs.cleanEarlier' || page.op === 'jobs.steerEarlier');
        from = page.next;
        pageCount += 1;
        assert.ok(pageCount < 10, 'the action does not end');
        addEverywhere(`new${pageCount}`);
      }
      const ready = [...log.table.entries(0)].filter(([, { state }]) => state === 'ready');
      assert.deepEqual(
        ready.filter(([, { name }]) => name?.includes('old')),
        [],
      );
      assert.equal(ready.length, pageCount * oldCount);
    },
  })),
  {
    title: "BullMQ's drain skips a job that has steps",
    run: () => {
      const log = new QueueLog();
      log.do(addJob('started'), addJob('delayed', { delayMs: dayMs }), claimJobs('claim', 1));
      const held = { id: 'started', token: log.table.find('started')?.run.token ?? 0 };
      log.do(
        {
          op: 'jobs.reportSteps',
          reports: [{ ...held, type: 'sleep', name: 'nap', delayMs: dayMs }],
        },
        { op: 'jobs.settle', words: [{ ...held, type: 'postpone', delayMs: dayMs }] },
        addJob('waiting'),
      );
      const action = { type: 'drain', includesDelayed: true } as const;
      log.do({ op: 'bullmq.steerMany', queue: 'q', atMs: log.wallMs, action, limit: 1000 });
      assert.deepEqual([log.table.size, log.table.find('started')?.state], [1, 'scheduled']);
    },
  },
  {
    title: 'cleaning skips a waiting job that has started',
    run: () => {
      const log = new QueueLog();
      log.do(addJob('started'), addJob('delayed', { delayMs: dayMs }));
      log.work('postponed');
      log.clean('scheduled');
      assert.deepEqual([log.table.size, log.table.find('started')?.state], [1, 'scheduled']);
    },
  },
  {
    title: 'the fields of keep and defaults merge, and null resets one',
    run: () => {
      const log = new QueueLog();
      log.configure({ keep: { dead: 500_000 }, defaults: { priority: 9, maxAttempts: 7 } });
      const merged = log.configure({ keep: { done: 5 }, defaults: { leaseMs: 50 } });
      assert.deepEqual(merged.keep, { done: 5, dead: 500_000, cancelled: null, expired: null });
      const defaults = {
        priority: 9,
        max_attempts: 7,
        backoff: null,
        lease_ms: 50,
        timeout_ms: null,
      };
      assert.deepEqual(merged.defaults, defaults);
      const reset = log.configure({ keep: { dead: null }, defaults: { maxAttempts: null } });
      assert.deepEqual(reset.keep, { ...merged.keep, dead: null });
      assert.deepEqual(reset.defaults, { ...defaults, max_attempts: null });
      log.configure({ keep: { done: null }, defaults: { priority: null, leaseMs: null } });
      assert.equal(log.jobs.configured.size, 0);
    },
  },
];
