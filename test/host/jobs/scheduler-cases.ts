import assert from 'node:assert/strict';
import { encodeUtf8 } from '../../../src/common/codec/byte-string.ts';
import { Scheduler } from '../../../src/host/jobs/scheduler.ts';
import type { JobsState } from '../../../src/machines/jobs/state.ts';
import type { Operation } from '../../../src/machines/runtime/registry.ts';
import type { SchedulesState } from '../../../src/machines/schedules/machine.ts';
import type { Case } from '../../fixtures/cases.ts';
import { LogHarness } from '../../machines/runtime/log-harness.ts';

const secondMs = 1000;

/** Creates a fake leader with a manual clock. Its proposals commit immediately. */
function createLeader() {
  const log = new LogHarness();
  const world = { nowMs: 1_000_000, role: 'leader' };
  let timers: { readonly atMs: number; readonly run: () => void }[] = [];
  let notifyApplied = (): void => undefined;
  const context = {
    applyLoop: { state: log.state },
    host: {
      view: () => ({ role: world.role, listFullDisks: () => [] }),
      now: () => 0,
      wallNow: () => world.nowMs,
    },
    requests: {
      onAdvance: (run: () => void) => {
        notifyApplied = run;
      },
      propose: ([payload]: readonly Uint8Array[], callback: (answer: object) => void) => {
        if (payload !== undefined) log.apply(payload);
        callback({ type: 'appended', position: {} });
      },
      appliedAt: (_: unknown, callback: () => void) => callback(),
    },
    timers: {
      after: (delayMs: number, run: () => void) => {
        const timer = { atMs: world.nowMs + delayMs, run };
        timers.push(timer);
        return () => {
          timers = timers.filter(other => other !== timer);
        };
      },
    },
  };
  const calendar = { next: (_: string, __: string, afterMs: number) => afterMs + secondMs };
  const scheduler = new Scheduler(context as never, calendar, {
    isStepPending: false,
    lastStep: undefined,
  });
  scheduler.start();
  log.wallMs = world.nowMs;
  log.open();
  log.run({ type: 'raiseLevel', level: 2 });
  /** Notifies the scheduler of applied entries until it proposes no more. */
  const advance = (): void => {
    let seen = -1;
    for (let count = 0; seen !== log.state.appliedIndex; count += 1) {
      assert.ok(count < 10, 'the scheduler proposes entries in an endless loop');
      seen = log.state.appliedIndex;
      notifyApplied();
    }
  };
  const getState = <State>(name: string) => log.state.states[name] as State;
  return {
    world,
    do(...operations: Operation[]): void {
      log.wallMs = world.nowMs;
      log.do(...operations);
      advance();
    },
    /** Advances the clock and runs the timers that become due. */
    wait(ms: number): void {
      for (const endMs = world.nowMs + ms; world.nowMs < endMs; ) {
        world.nowMs = Math.min(endMs, ...timers.map(({ atMs }) => atMs));
        log.wallMs = world.nowMs;
        const dueTimers = timers.filter(({ atMs }) => atMs <= world.nowMs);
        timers = timers.filter(({ atMs }) => atMs > world.nowMs);
        for (const { run } of dueTimers) run();
        if (dueTimers.length > 0) advance();
      }
    },
    advance,
    jobs: (): number => getState<JobsState>('jobs').table.size,
    slots: (): readonly number[] =>
      [...getState<SchedulesState>('schedules').schedules.entries()].flatMap(([, { fires }]) =>
        fires.map(({ slotMs }) => slotMs),
      ),
  };
}

const schedule = (
  missed: 'skip' | 'one' | 'all',
  { queue = 'q', everyMs = secondMs } = {},
): Operation => ({
  ...{ op: 'schedules.put', id: 's', timing: { type: 'every', everyMs } },
  ...{ queue, type: 't', group: '', payload: encodeUtf8('1'), priority: undefined },
  ...{ ttlMs: undefined, rules: undefined, missed, overlap: 'allow' },
});

export const schedulerCases: readonly Case[] = [
  {
    title: 'a schedule creates exactly one job per scheduled time, and never early',
    run: () => {
      const { do: run, wait, jobs, slots, advance, world } = createLeader();
      run(schedule('one'));
      wait(secondMs - 1);
      assert.equal(jobs(), 0);
      wait(1);
      assert.equal(jobs(), 1);
      advance();
      wait(3 * secondMs);
      assert.deepEqual(
        slots(),
        [1, 2, 3, 4].map(n => 1_000_000 + n * secondMs),
      );
      // Scheduled times that have fired must not fire again after the clock is set back.
      world.nowMs -= 2 * secondMs;
      advance();
      wait(2 * secondMs);
      assert.equal(jobs(), 4);
      wait(secondMs);
      assert.equal(jobs(), 5);
    },
  },
  {
    title:
      'scheduled runs missed without a leader follow the schedule’s policy: skip, run one or run all',
    run: () => {
      const counts = (['skip', 'one', 'all'] as const).map(missed => {
        const { do: run, wait, advance, jobs, world } = createLeader();
        run(schedule(missed, { everyMs: 20 * secondMs }));
        world.role = 'follower';
        advance();
        wait(215 * secondMs);
        assert.equal(jobs(), 0);
        world.role = 'leader';
        advance();
        return jobs();
      });
      assert.deepEqual(counts, [0, 1, 10]);
    },
  },
  {
    title: 'a schedule with a full queue is retried and does not block other schedules',
    run: () => {
      const { do: run, wait, jobs } = createLeader();
      const none = Object.fromEntries(
        ['isPaused', 'concurrency', 'groupConcurrency', 'rate', 'keep', 'keepMs', 'priority'].map(
          name => [name, undefined],
        ),
      );
      const limit = (maxJobs: number) =>
        ({
          op: 'jobs.configure',
          queue: 'full',
          settings: { ...none, rules: undefined, maxJobs },
          unset: [],
        }) as unknown as Operation;
      run(limit(1), schedule('one', { queue: 'full' }), {
        ...schedule('one'),
        id: 't',
      } as Operation);
      wait(3 * secondMs);
      assert.equal(jobs(), 1 + 3);
      run(limit(2));
      wait(secondMs);
      assert.equal(jobs(), 2 + 4);
    },
  },
];
