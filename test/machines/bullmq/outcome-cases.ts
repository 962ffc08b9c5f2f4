import assert from 'node:assert/strict';
import { mebibyte } from '../../../src/common/types.ts';
import { listClaimConditions } from '../../../src/host/jobs/claim-capacity.ts';
import { getState } from '../../../src/machines/contract/draft.ts';
import { payloadMaxBytes } from '../../../src/machines/jobs/job.ts';
import { jobs as jobsMachine } from '../../../src/machines/jobs/machine.ts';
import { jobsSlot } from '../../../src/machines/jobs/state.ts';
import { usedBytes } from '../../../src/machines/runtime/quota/memory-usage.ts';
import type { Operation } from '../../../src/machines/runtime/registry.ts';
import {
  requiredFeatureLevel,
  singleOperation,
} from '../../../src/machines/runtime/transaction.ts';
import {
  addBullJobs,
  fetchBullJob,
  finishBullJob,
  newBullJob,
  scheduleBullJob,
} from '../../fixtures/bullmq-operations.ts';
import type { Case } from '../../fixtures/cases.ts';
import { putKey } from '../../fixtures/commands.ts';
import {
  addJob,
  claimJobs,
  jsonOfSize,
  putSchedule,
  setPaused,
} from '../../fixtures/state-fillers.ts';
import { BullmqLog } from './bullmq-log.ts';

/* The rule that a claim is granted only if its outcome can be recorded. */

const quotaBytes = 16 * mebibyte;
const text = (bytes: number): string => jsonOfSize(bytes);

class FullLog extends BullmqLog {
  /** Sets the quota, and fills it with keys up to a multiple of it. */
  fill(factor: number): this {
    this.run({ type: 'setQuota', quotaBytes: 100 * quotaBytes });
    const filler = 'x'.repeat(quotaBytes / 64);
    for (let index = 0; usedBytes({ ...this.state, quotaBytes }) < factor * quotaBytes; index += 1)
      this.do(putKey(`filler-${factor}-${index}`, filler));
    this.run({ type: 'setQuota', quotaBytes });
    return this;
  }

  limitQueue(settings: object): void {
    const operation = setPaused('q', false) as Extract<Operation, { op: 'jobs.configure' }>;
    this.do({ ...operation, settings: { ...operation.settings, ...settings } });
  }

  refuses(operation: Operation): boolean {
    return this.transact({ success: [operation] }).type === 'aborted';
  }

  claim(id: string, max: number): number {
    const answer = this.answer(claimJobs(id, max));
    return answer.op === 'jobs.claim' ? answer.tokens.length : assert.fail();
  }
}

const limits: Readonly<Record<string, (log: FullLog) => void>> = {
  'the memory quota': log => log.fill(1.01),
  'the limit on claims': log => log.fill(2.01),
  'limits.jobsMaxBytes': log => log.tick([{ op: 'jobs.limit', bytesMax: 1 }]),
  "the queue's maxJobs": log => log.limitQueue({ maxJobs: 1 }),
};

const bull = { queue: 'q', id: 'bull' };
const failure = { reason: 'x'.repeat(4000), stacktrace: text(30_000), details: text(8000) };
const moveBullJob = (to: object): Operation =>
  ({ ...finishBullJob('bull'), to, failure }) as Operation;
const update = (change: object): Operation =>
  ({ op: 'bullmq.update', ...bull, change }) as Operation;
const settle = (log: FullLog, word: object): Operation =>
  ({ op: 'jobs.settle', words: [{ ...claimOf(log), ...word }] }) as never;
const claimOf = (log: FullLog) => ({ id: 'own', token: log.table.find('own')?.run.token ?? 0 });
const startStep = (log: FullLog, name: string) =>
  ({ type: 'start', ...claimOf(log), name, maxAttempts: 1 }) as const;
const runStep = (log: FullLog, value: string): Operation =>
  ({
    op: 'jobs.reportSteps',
    reports: [startStep(log, 'a'), { type: 'complete', ...claimOf(log), name: 'a', value }],
  }) as Operation;
const parent = { ...bull, onFailure: 'wait' } as const;

/** Every way in which a worker of either API reports on a job. `except` lists limits that still apply. */
const reports: Readonly<
  Record<string, { make(log: FullLog): Operation[]; except?: readonly string[] }>
> = {
  "BullMQ's result, with the link to its parent": {
    make: () => [finishBullJob('bull', { result: text(payloadMaxBytes) })],
  },
  "BullMQ's failure": {
    make: () => [moveBullJob({ type: 'failed', retention: undefined, metricPoints: 10 })],
  },
  "BullMQ's backoff": { make: () => [moveBullJob({ type: 'delayed', delayMs: 1 })] },
  "BullMQ's progress": {
    make: () => [update({ type: 'progress', progress: text(payloadMaxBytes) })],
  },
  "BullMQ's log": { make: () => [update({ type: 'log', line: 'x'.repeat(4000), keptCount: 0 })] },
  "BullMQ's new data": { make: () => [update({ type: 'data', data: text(payloadMaxBytes) })] },
  'children that a running job adds': {
    make: () => [addBullJobs(newBullJob('child', { parent, queue: 'other' }))],
    except: ['the limit on claims'],
  },
  "a scheduler's next job": {
    make: () => [
      {
        op: 'bullmq.advance',
        queue: 'q',
        id: 's',
        atMs: 2000,
        startedId: 'repeat:s:2000',
        nextAtMs: 0,
        job: newBullJob(undefined),
      },
    ],
  },
  'our result': { make: log => [settle(log, { type: 'complete', result: text(payloadMaxBytes) })] },
  'our failure': {
    make: log => [
      settle(log, {
        type: 'failWithDetails',
        error: text(4000),
        details: text(8000),
        isFinal: false,
        delayMs: undefined,
      }),
    ],
  },
  'our progress': {
    make: log => [settle(log, { type: 'heartbeat', progress: text(payloadMaxBytes) })],
  },
  'our log': { make: log => [{ op: 'jobs.log', ...claimOf(log), lines: [jsonOfSize(4000)] }] },
  'a step with its result': { make: log => [runStep(log, text(payloadMaxBytes))] },
  'a transaction that completes a step': {
    make: log => [
      { op: 'jobs.reportSteps', reports: [startStep(log, 'a')] },
      addJob('next', { queue: 'other' }),
      { op: 'jobs.finishStep', ...claimOf(log), name: 'a', value: jsonOfSize(5000) },
    ],
  },
  'a transaction that completes our job': {
    make: log => [
      putKey('total', 'x'.repeat(5000)),
      addJob('next', { queue: 'other' }),
      { op: 'jobs.finish', ...claimOf(log), result: jsonOfSize(5000) },
    ],
  },
};

function startJobs(): FullLog {
  const log = new FullLog();
  const root = newBullJob('root', { queue: 'roots', hasChildren: true });
  log.do(
    addBullJobs(root, newBullJob('bull', { parent: { ...parent, queue: 'roots', id: 'root' } })),
  );
  log.do(fetchBullJob(), addJob('own'), claimJobs('claim', 1), scheduleBullJob('s'));
  return log;
}

const matrixCases: readonly Case[] = Object.entries(limits).map(([limit, reach]) => ({
  title: `at ${limit}, new jobs are refused, and every report on a running job is recorded`,
  run: () => {
    for (const [name, { make, except = [] }] of Object.entries(reports)) {
      const log = startJobs();
      reach(log);
      assert.ok(log.refuses(addJob('new')) && log.refuses(addBullJobs(newBullJob('new'))));
      const measure = (): number => jobsMachine.memoryBytes(getState(log.state.states, jobsSlot));
      const before = measure();
      const result = log.transact({ success: make(log) });
      assert.equal(result.type, except.includes(limit) ? 'aborted' : 'done', name);
      const hasEffect = measure() !== before;
      assert.equal(hasEffect, result.type === 'done', name);
    }
  },
}));

/** Works off the queue `q` with 20 BullMQ jobs at a time, and returns how many have run. */
function workOff(log: FullLog, result: string): number {
  const held: string[] = [];
  for (let count = 0; ; count += 1) {
    for (let id = ''; held.length < 20 && id !== undefined;) {
      id = log.fetch() as string;
      if (id !== undefined) held.push(id);
    }
    const id = held.shift();
    if (id === undefined) return count;
    assert.equal(log.code(finishBullJob(id, { result })), 0);
  }
}

const backlog = (count: number): Operation =>
  addBullJobs(...Array.from({ length: count }, () => newBullJob(undefined)));

export const outcomeCases: readonly Case[] = [
  ...matrixCases,
  {
    title: 'first steps stop before a result is refused, and a job with steps goes on beyond that',
    run: () => {
      const log = startJobs();
      const start = (name: string, target = log) => {
        const answer = target.answer({
          op: 'jobs.reportSteps',
          reports: [startStep(target, name)],
        });
        return answer.op === 'jobs.reportSteps' && answer.outcomes[0]?.type;
      };
      assert.equal(start('a'), 'accepted');
      log.fill(2.6);
      assert.equal(start('a', startJobs().fill(2.6)), 'full');
      assert.ok(!log.refuses(runStep(log, text(payloadMaxBytes))));
      assert.equal(start('b', log.fill(3.1)), 'accepted');
      assert.equal(start('c', log.fill(3.6)), 'full');
    },
  },
  ...[20_000, payloadMaxBytes].map(bytes => ({
    title: `claims stop before results of ${bytes} bytes are refused, health says so, and other queues go on`,
    run: () => {
      const log = new FullLog();
      log.do(backlog(1000), addBullJobs(newBullJob('tidy', { queue: 'chores' })));
      const count = workOff(log.fill(1), text(bytes));
      assert.ok(count >= 20 && count < 1000, `${count} jobs have run`);
      // A claim's own result changes the usage by a few bytes, so move clear of the limit.
      log.fill(2).restart();
      assert.equal(log.claim('own', 10), 0);
      assert.match(
        listClaimConditions(log.state)[0]?.cause ?? '',
        /no further jobs from "q", because/,
      );
      const answer = log.answer({ ...fetchBullJob(), queue: 'chores' } as Operation);
      assert.equal(answer.op === 'bullmq.fetch' && answer.fetched.id, 'tidy');
      const action = { type: 'clean', state: 'completed', untilMs: 2000 } as const;
      log.do({ op: 'bullmq.sweep', queue: 'q', atMs: 2000, action, limit: 1000, from: undefined });
      assert.deepEqual(listClaimConditions(log.state), []);
      assert.notEqual(log.fetch(), undefined);
    },
  })),
  {
    title:
      'a backlog with small results is worked off at the quota, and one job at a time far above it',
    run: () => {
      const log = new FullLog();
      log.do(backlog(1000));
      assert.equal(workOff(log.fill(1), '1'), 1000);
      const own = new FullLog();
      own.do(addJob('a'), addJob('b'));
      assert.equal(own.fill(3.1).claim('first', 2), 1);
    },
  },
  {
    title: 'a large outcome is refused only beyond the headroom, and the job stays claimed',
    run: () => {
      const log = startJobs().fill(3);
      assert.ok(log.refuses(finishBullJob('bull', { result: text(5000) })));
      assert.deepEqual(log.list('active'), ['bull', 'own']);
      assert.equal(log.code(finishBullJob('bull')), 0);
    },
  },
  {
    title: 'at the storage limits, a schedule adds a job whenever its previous one has finished',
    run: () => {
      const log = new FullLog();
      log.do(putSchedule('s', 100));
      log.fill(2.01).tick([{ op: 'jobs.limit', bytesMax: 1 }]);
      const fire = (atMs: number): number => {
        log.tick([{ op: 'schedules.fire', id: 's', slotsMs: [atMs], throughMs: atMs }]);
        return log.table.size;
      };
      assert.deepEqual([fire(2000), fire(3000)], [1, 1]);
      const [[number] = [0]] = log.table.entries(0);
      log.do({ op: 'jobs.steer', action: 'cancel', ids: [`j-${number}`] });
      assert.equal(fire(3000), 2);
    },
  },
  {
    title: 'a result over 64 KiB or progress over 4 KiB needs feature level 14 in every operation',
    run: () => {
      const log = startJobs();
      const levels = (extra: number): number[] =>
        [
          finishBullJob('bull', { result: text(65_536 + extra) }),
          update({ type: 'progress', progress: text(4096 + extra) }),
          settle(log, { type: 'complete', result: text(65_536 + extra) }),
          settle(log, { type: 'heartbeat', progress: text(4096 + extra) }),
          { op: 'jobs.finish', ...claimOf(log), result: jsonOfSize(65_536 + extra) } as const,
        ].map(operation => requiredFeatureLevel(singleOperation(operation)));
      assert.deepEqual(levels(0), [13, 13, 2, 2, 2]);
      assert.deepEqual(levels(1), [14, 14, 14, 14, 14]);
    },
  },
];
