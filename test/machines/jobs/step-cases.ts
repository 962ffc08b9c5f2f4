import assert from 'node:assert/strict';
import { encodeUtf8 } from '../../../src/common/codec/byte-string.ts';
import { getState } from '../../../src/machines/contract/draft.ts';
import { jobs } from '../../../src/machines/jobs/machine.ts';
import { jobsSlot } from '../../../src/machines/jobs/state.ts';
import {
  reservedStepsMax,
  stepsMax,
  stepValueMaxBytes,
  unreadMessagesMax,
} from '../../../src/machines/jobs/steps/step.ts';
import type { StepOutcome, StepReport } from '../../../src/machines/jobs/steps/step-reports.ts';
import type { Operation } from '../../../src/machines/runtime/registry.ts';
import type { Case } from '../../fixtures/cases.ts';
import { addJob, claimJobs, jsonOfSize } from '../../fixtures/state-fillers.ts';
import { BullmqLog } from '../bullmq/bullmq-log.ts';

type Report<Full = StepReport> = Full extends unknown ? Omit<Full, 'id' | 'token'> : never;

/** A log in which a worker holds the job `a`. */
class StepLog extends BullmqLog {
  #claimCount = 0;

  static create(): StepLog {
    const log = new StepLog();
    log.do(addJob('a'));
    log.claim();
    return log;
  }

  get job() {
    return this.table.find('a') ?? assert.fail('no job');
  }

  get jobs() {
    return getState(this.state.states, jobsSlot);
  }

  claim(): void {
    this.#claimCount += 1;
    this.do(claimJobs(`claim-${this.#claimCount}`, 1));
  }

  report(...reports: Report[]): readonly StepOutcome[] {
    const claim = { id: 'a', token: this.job.run.token };
    const answer = this.answer({
      op: 'jobs.reportSteps',
      reports: reports.map(report => ({ ...claim, ...report })),
    });
    return answer.op === 'jobs.reportSteps' ? answer.outcomes : assert.fail();
  }

  /** Returns the reason if the message is refused. */
  send(name: string, data = encodeUtf8('1')): string | undefined {
    const result = this.transact({
      success: [{ op: 'jobs.send', id: 'a', queue: undefined, name, data }],
    });
    return result.type === 'aborted' ? result.reason : undefined;
  }

  pass(ms: number): void {
    this.wallMs += ms;
    this.tick();
  }

  steer(action: Extract<Operation, { op: 'jobs.steer' }>['action']): void {
    this.do({ op: 'jobs.steer', action, ids: ['a'] });
  }
}

const start = (name: string): Report => ({ type: 'start', name, maxAttempts: 3 });
const complete = (name: string): Report => ({ type: 'complete', name, value: jsonOfSize(100) });
const sleep = (name: string, delayMs: number): Report => ({ type: 'sleep', name, delayMs });
const receive = (name: string, index = 0): Report => ({
  type: 'receive',
  name,
  index,
  delayMs: undefined,
});
const fail = (name: string): Report => ({
  type: 'fail',
  name,
  attempt: 1,
  value: encodeUtf8('{}'),
  delayMs: undefined,
  isPostponed: false,
});

export const stepCases: readonly Case[] = [
  {
    title: 'outcomes are ordered by their events in the log, and not by their reports',
    run: () => {
      const log = StepLog.create();
      log.send('early');
      log.report(start('work'), sleep('long', 30), sleep('short', 10), receive('b'), receive('a'));
      log.pass(20);
      log.send('a');
      log.send('b');
      log.pass(20);
      log.restart();
      const latestFirst = [
        complete('work'),
        sleep('long', 30),
        receive('b'),
        receive('a'),
        sleep('short', 10),
        receive('early'),
      ];
      const orders = log.report(...latestFirst).map(({ order }) => order);
      assert.deepEqual(
        orders,
        [...new Set(orders)].sort((a, b) => b - a),
      );
    },
  },
  {
    title: 'lost claims add up only while no step ends between them',
    run: () => {
      const log = StepLog.create();
      const lose = (): void => {
        log.pass((log.job.run.claim?.leaseMs ?? 0) + 1);
        log.steer('promote');
        log.claim();
      };
      for (let month = 0; month < 4; month += 1) {
        lose();
        lose();
        assert.equal(log.report(sleep(`${month}`, 0))[0]?.state, 'done');
      }
      for (let count = 0; count < 3; count += 1) lose();
      assert.equal(log.job.state, 'dead');
    },
  },
  {
    title: 'a retry from a failed step keeps later results, and one from a finished step does not',
    run: () => {
      const log = StepLog.create();
      for (const name of ['check', 'charge', 'ship', 'refund'])
        log.report(start(name), name === 'ship' ? fail(name) : complete(name));
      const retryFrom = (name: string): string[] => {
        log.steer('cancel');
        log.do({ op: 'jobs.steerStep', action: 'retry', id: 'a', name });
        return log.jobs.steps.values().map(step => step.name);
      };
      assert.deepEqual(retryFrom('ship'), ['charge', 'check', 'refund']);
      assert.deepEqual(retryFrom('charge'), ['check']);
    },
  },
  {
    title: 'if steps fill the memory, a started job is claimed and a new one waits for its end',
    run: () => {
      const log = StepLog.create();
      log.do(addJob('new'));
      log.report(start('fetch'), { type: 'complete', name: 'fetch', value: jsonOfSize(900_000) });
      log.report(receive('go'), { type: 'suspend', keys: ['receive/go/00000'] });
      log.restart();
      log.state.quotaBytes = 350_000;
      const claim = () => {
        log.claim();
        return [log.job.state, log.table.find('new')?.state];
      };
      assert.deepEqual(claim(), ['scheduled', 'ready']);
      log.steer('promote');
      assert.deepEqual(claim(), ['claimed', 'ready']);
      assert.equal(log.report(start('count'))[0]?.state, 'running');
      log.steer('cancel');
      assert.deepEqual(claim(), ['cancelled', 'claimed']);
    },
  },
  {
    title: 'a message that arrives while the handler is suspending keeps the job ready',
    run: () => {
      const log = StepLog.create();
      log.report(receive('go'));
      log.send('go');
      log.report({ type: 'suspend', keys: ['receive/go/00000'] });
      assert.deepEqual([log.job.state, log.job.run.attempt], ['ready', 0]);
    },
  },
  {
    title:
      'a job that waits without a deadline has no timer, and a message wakes it after a restart',
    run: () => {
      const log = StepLog.create();
      log.report(receive('go'), { type: 'suspend', keys: ['receive/go/00000'] });
      log.restart();
      assert.equal(jobs.timerRule.nextMs(log.jobs, { nowMs: 0, wallMs: 0 }), undefined);
      log.send('other');
      assert.equal(log.job.state, 'scheduled');
      log.send('go');
      assert.equal(log.job.state, 'ready');
    },
  },
  {
    title: 'a manual retry runs a failed step again only if no step has started since',
    run: () => {
      const log = StepLog.create();
      log.report(start('ship'), fail('ship'));
      log.report(start('refund'), fail('refund'));
      log.steer('cancel');
      log.steer('retry');
      log.claim();
      const states = log.report(start('ship'), start('refund')).map(({ state }) => state);
      assert.deepEqual(states, ['failed', 'running']);
    },
  },
  {
    title: 'steps and messages count towards the quota, and end with their job',
    run: () => {
      const log = StepLog.create();
      const before = jobs.memoryBytes(log.jobs);
      log.report(start('a'), { type: 'complete', name: 'a', value: jsonOfSize(5000) });
      log.send('unread', jsonOfSize(5000));
      assert.ok(jobs.memoryBytes(log.jobs) > before + 10_000);
      log.steer('cancel');
      assert.equal(log.send('late'), 'jobEnded cancelled');
      log.steer('remove');
      assert.equal(jobs.memoryBytes(log.jobs), 0);
      assert.equal(log.jobs.steps.size + log.jobs.messages.size, 0);
    },
  },
  {
    title: 'a job has a limited number of steps and of unread messages',
    run: () => {
      const log = StepLog.create();
      for (let count = 0; count < unreadMessagesMax; count += 1)
        assert.equal(log.send('a'), undefined);
      assert.equal(log.send('a'), 'tooManyMessages');
      for (let from = 0; from < stepsMax; from += 1000)
        log.report(...Array.from({ length: 1000 }, (_, index) => start(`${from + index}`)));
      assert.equal(log.report(start('over'))[0]?.state, 'failed');
      for (let index = 0; index < reservedStepsMax; index += 1)
        assert.equal(log.report(start(`undo-${index}`))[0]?.state, 'running');
      assert.deepEqual(
        log.report(start('more'), fail('0')).map(({ type }) => type),
        ['limit', 'accepted'],
      );
    },
  },
  {
    title:
      'at the size limit, a started step is still recorded, and later steps only if they are small',
    run: () => {
      const log = StepLog.create();
      const value = jsonOfSize(stepValueMaxBytes);
      const names = Array.from({ length: 17 }, (_, index) => `${index}`);
      log.report(...names.map(start));
      for (const name of names)
        assert.equal(log.report({ type: 'complete', name, value })[0]?.state, 'done');
      log.report(start('large'), start('refund'));
      log.restart();
      assert.deepEqual(
        log
          .report({ type: 'complete', name: 'large', value }, complete('refund'), receive('more'))
          .map(({ state }) => state),
        ['failed', 'done', 'failed'],
      );
      assert.deepEqual(names.map(name => log.send(name, value)).slice(-2), [
        undefined,
        'tooManyMessages',
      ]);
    },
  },
];
