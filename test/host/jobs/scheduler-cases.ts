import assert from 'node:assert/strict';
import { utf8BytesOf } from '../../../src/common/codec/byte-string.ts';
import { Scheduler } from '../../../src/host/jobs/scheduler.ts';
import type { JobsState } from '../../../src/machines/jobs/state.ts';
import type { Operation } from '../../../src/machines/runtime/registry.ts';
import type { SchedulesState } from '../../../src/machines/schedules/machine.ts';
import type { Case } from '../../fixtures/cases.ts';
import { LogOn } from '../../machines/runtime/log-on.ts';

const secondMs = 1000;

/** A leader with a clock of its own, whose entries are committed at once. */
function leader() {
  const log = new LogOn();
  const world = { nowMs: 1_000_000, role: 'leader' };
  let timers: { readonly atMs: number; readonly run: () => void }[] = [];
  let advanced = (): void => undefined;
  const context = {
    applyLoop: { state: log.state },
    host: { view: () => ({ role: world.role }), wallNow: () => world.nowMs },
    requests: {
      onAdvance: (run: () => void) => {
        advanced = run;
      },
      propose: ([payload]: readonly Uint8Array[], tell: (answer: object) => void) => {
        if (payload !== undefined) log.apply(payload);
        tell({ type: 'appended', position: {} });
      },
      appliedAt: (_: unknown, tell: () => void) => tell(),
    },
    timers: {
      after: (delayMs: number, run: () => void) => {
        const timer = { atMs: world.nowMs + delayMs, run };
        timers.push(timer);
        return () => {
          timers = timers.filter(one => one !== timer);
        };
      },
    },
  };
  const calendar = { next: (_: string, __: string, afterMs: number) => afterMs + secondMs };
  const scheduler = new Scheduler(context as never, calendar);
  scheduler.start();
  log.wallMs = world.nowMs;
  log.open();
  log.run({ type: 'raiseLevel', level: 2 });
  /** An entry was applied; and those that follow from it. */
  const advance = (): void => {
    let seen = -1;
    for (let count = 0; seen !== log.state.appliedIndex; count += 1) {
      assert.ok(count < 10, 'one entry follows from the other for ever');
      seen = log.state.appliedIndex;
      advanced();
    }
  };
  const stateOf = <State>(name: string) => log.state.states[name] as State;
  return {
    world,
    do(...operations: Operation[]): void {
      log.wallMs = world.nowMs;
      log.do(...operations);
      advance();
    },
    /** The clock goes on, and timers that are due run. */
    wait(ms: number): void {
      for (const endMs = world.nowMs + ms; world.nowMs < endMs; ) {
        world.nowMs = Math.min(endMs, ...timers.map(({ atMs }) => atMs));
        log.wallMs = world.nowMs;
        const due = timers.filter(({ atMs }) => atMs <= world.nowMs);
        timers = timers.filter(({ atMs }) => atMs > world.nowMs);
        for (const { run } of due) run();
        if (due.length > 0) advance();
      }
    },
    advance,
    jobs: (): number => stateOf<JobsState>('jobs').table.size,
    slots: (): readonly number[] =>
      [...stateOf<SchedulesState>('schedules').schedules.entries()].flatMap(([, { fires }]) =>
        fires.map(({ slotMs }) => slotMs),
      ),
  };
}

const schedule = (
  missed: 'skip' | 'one' | 'all',
  { queue = 'q', everyMs = secondMs } = {},
): Operation => ({
  ...{ op: 'schedules.put', id: 's', timing: { type: 'every', everyMs } },
  ...{ queue, type: 't', group: '', payload: utf8BytesOf('1'), priority: undefined },
  ...{ ttlMs: undefined, rules: undefined, missed, overlap: 'allow' },
});

export const schedulerCases: readonly Case[] = [
  {
    title: 'each slot of a schedule makes one job, and none before its time',
    play: () => {
      const { do: run, wait, jobs, slots, advance, world } = leader();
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
      // The clock is set back: what was due stays so.
      world.nowMs -= 2 * secondMs;
      advance();
      wait(2 * secondMs);
      assert.equal(jobs(), 4);
      wait(secondMs);
      assert.equal(jobs(), 5);
    },
  },
  {
    title: 'slots for which nobody led are made up for as it was asked',
    play: () => {
      const counts = (['skip', 'one', 'all'] as const).map(missed => {
        const { do: run, wait, advance, jobs, world } = leader();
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
    title: 'a schedule whose queue is full holds up no other, and is tried again',
    play: () => {
      const { do: run, wait, jobs } = leader();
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
