import assert from 'node:assert/strict';
import { notAdmitted } from '../../src/host/core/admission.ts';
import { LevelRaiser } from '../../src/host/core/feature-level.ts';
import { type Command, decodeCommand } from '../../src/machines/runtime/command.ts';
import type { Operation } from '../../src/machines/runtime/registry.ts';
import { createReplicatedState } from '../../src/machines/runtime/replicated-state.ts';
import type { Case } from '../fixtures/cases.ts';
import { alone, only } from '../fixtures/commands.ts';

/** A leader that understands level 3, of a cluster that may use level 1, and what it raises. */
function leader(levels: Readonly<Record<string, number>>) {
  const state = createReplicatedState();
  const world = { role: 'leader', levels, isBusy: false, commit: { term: 2, index: 0 } };
  const raised: number[] = [];
  const applied: (() => void)[] = [];
  let timers: (() => void)[] = [];
  let advance = (): void => undefined;
  const context = {
    applyLoop: { state },
    host: {
      now: () => 1000,
      view: () => ({
        role: world.role,
        term: 2,
        commit: world.commit,
        stamp: () => undefined,
        identity: { commandLevel: 3 },
        membersBelow: (level: number, { isBeginning = false } = {}) =>
          Object.keys(world.levels).filter(
            id => (world.levels[id] || (isBeginning ? level : 0)) < level,
          ),
      }),
    },
    requests: {
      onAdvance: (run: () => void) => {
        advance = run;
        return () => undefined;
      },
      propose: ([payload]: Uint8Array[], tell: (answer: object) => void) => {
        const command: Command | undefined = payload && decodeCommand(payload);
        if (command?.type === 'raiseLevel' && !world.isBusy) raised.push(command.level);
        tell({ type: world.isBusy ? 'overloaded' : 'appended', position: {} });
      },
      appliedAt: (_: unknown, tell: () => void) => applied.push(tell),
    },
    timers: {
      after: (_: number, run: () => void) => {
        timers.push(run);
        return () => undefined;
      },
    },
  };
  const raiser = new LevelRaiser(context as never);
  raiser.start();
  return {
    ...{ context, state, world, raised },
    advance: () => advance(),
    /** What was proposed is committed here. */
    apply(): void {
      state.level = Math.max(state.level, ...raised);
      for (const tell of applied.splice(0)) tell();
      advance();
    },
    wait(): void {
      const due = timers;
      timers = [];
      for (const run of due) run();
    },
  };
}

const put: Operation = {
  ...{ op: 'keys.put', key: 'k' as never, value: 'v' as never, type: 'text/plain' },
  ...{ ttlMs: undefined, lease: undefined, wantsPrevious: false },
};

export const levelCases: readonly Case[] = [
  {
    title: 'the level is raised to what all members understand, and not beyond it',
    play: () => {
      const { advance, apply, wait, world, raised } = leader({ n0: 3, n1: 2, n2: 1 });
      advance();
      assert.deepEqual(raised, []);
      world.levels = { n0: 3, n1: 2, n2: 2 };
      wait();
      assert.deepEqual(raised, [2]);
      apply();
      wait();
      assert.deepEqual(raised, [2]);
      world.levels = { n0: 3, n1: 3, n2: 3 };
      wait();
      assert.deepEqual(raised, [2, 3]);
    },
  },
  {
    title: 'a cluster that only begins does not wait for members that were never heard of',
    play: () => {
      const { advance, apply, state, world, raised } = leader({ n0: 3, n1: 2, n2: 0 });
      advance();
      assert.deepEqual(raised, [2]);
      apply();
      state.clock = { nowMs: 1, term: 1, wallMs: 1 };
      world.levels = { n0: 3, n1: 3, n2: 0 };
      advance();
      assert.deepEqual(raised, [2]);
    },
  },
  {
    title: 'a leader that has yet to apply its log does not take the cluster for one that begins',
    play: () => {
      const { advance, state, world, raised } = leader({ n0: 3, n1: 3, n2: 0 });
      state.appliedIndex = 1;
      world.commit = { term: 1, index: 1 };
      advance();
      world.commit = { term: 2, index: 6 };
      advance();
      assert.deepEqual(raised, []);
    },
  },
  {
    title: 'the level is proposed once as long as nobody knows what becomes of it',
    play: () => {
      const { advance, apply, raised } = leader({ n0: 3, n1: 2, n2: 2 });
      advance();
      advance();
      assert.deepEqual(raised, [2]);
      apply();
      assert.deepEqual(raised, [2]);
    },
  },
  {
    title: 'a leader that takes no proposals is asked for the level again',
    play: () => {
      const { advance, wait, world, raised } = leader({ n0: 3, n1: 2, n2: 2 });
      world.isBusy = true;
      advance();
      world.isBusy = false;
      wait();
      assert.deepEqual(raised, [2]);
    },
  },
  {
    title: 'who does not lead raises no level',
    play: () => {
      const { advance, wait, world, raised } = leader({ n0: 3, n1: 3, n2: 3 });
      world.role = 'follower';
      advance();
      wait();
      assert.deepEqual(raised, []);
    },
  },
  {
    title: 'what is beyond the level is not let into the log, and whoever is too old is named',
    play: () => {
      const { context, state } = leader({ n0: 3, n1: 3, n2: 0 });
      state.level = 0;
      const commands = [only(), only(put), only()].map((transaction, sequence) =>
        alone({ session: 1, sequence }, transaction),
      );
      const refused = notAdmitted(context as never, commands as never);
      assert.deepEqual(refused?.places, [1]);
      assert.match(refused?.detail ?? '', /n2$/);
      state.level = 1;
      assert.equal(notAdmitted(context as never, commands as never), undefined);
    },
  },
];
