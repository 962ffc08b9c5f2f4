import assert from 'node:assert/strict';
import { ConditionMonitor } from '../../../src/common/conditions/monitor.ts';
import { FeatureLevelManager } from '../../../src/host/core/feature-level.ts';
import { type Command, decodeCommand } from '../../../src/machines/runtime/command.ts';
import { createReplicatedState } from '../../../src/machines/runtime/replicated-state.ts';
import type { Case } from '../../fixtures/cases.ts';

/**
 * Creates a fake leader that supports feature level 3 in a cluster at level 1, and records its
 * proposals to raise the level.
 */
function createLeader(levels: Readonly<Record<string, number>>) {
  const state = createReplicatedState();
  const world = { role: 'leader', levels, isBusy: false, commit: { term: 2, index: 0 } };
  const raises: number[] = [];
  const applyCallbacks: (() => void)[] = [];
  let timers: (() => void)[] = [];
  let advance = (): void => undefined;
  const context = {
    applyLoop: { state },
    conditions: new ConditionMonitor('n0'),
    host: {
      now: () => 1000,
      view: () => ({
        role: world.role,
        term: 2,
        leader: 'n0',
        commit: world.commit,
        knownCommitIndex: world.commit.index,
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
      propose: ([payload]: Uint8Array[], callback: (answer: object) => void) => {
        const command: Command | undefined = payload && decodeCommand(payload);
        if (command?.type === 'raiseLevel' && !world.isBusy) raises.push(command.level);
        callback({ type: world.isBusy ? 'overloaded' : 'appended', position: {} });
      },
      appliedAt: (_: unknown, callback: () => void) => applyCallbacks.push(callback),
    },
    timers: {
      after: (_: number, run: () => void) => {
        timers.push(run);
        return () => undefined;
      },
    },
  };
  const manager = new FeatureLevelManager(context as never, { levelMax: Number.POSITIVE_INFINITY });
  manager.start();
  return {
    ...{ context, state, world, raises },
    advance: () => advance(),
    /** Commits and applies the proposed feature level increases. */
    apply(): void {
      state.level = Math.max(state.level, ...raises);
      for (const callback of applyCallbacks.splice(0)) callback();
      advance();
    },
    wait(): void {
      const dueTimers = timers;
      timers = [];
      for (const run of dueTimers) run();
    },
  };
}

export const featureLevelCases: readonly Case[] = [
  {
    title: 'the feature level is raised to the highest level that all members support',
    run: () => {
      const { advance, apply, wait, world, raises } = createLeader({ n0: 3, n1: 2, n2: 1 });
      advance();
      assert.deepEqual(raises, []);
      world.levels = { n0: 3, n1: 2, n2: 2 };
      wait();
      assert.deepEqual(raises, [2]);
      apply();
      wait();
      assert.deepEqual(raises, [2]);
      world.levels = { n0: 3, n1: 3, n2: 3 };
      wait();
      assert.deepEqual(raises, [2, 3]);
    },
  },
  {
    title:
      'a new cluster raises its feature level without waiting for every member to report its supported level',
    run: () => {
      const { advance, apply, state, world, raises } = createLeader({ n0: 3, n1: 2, n2: 0 });
      advance();
      assert.deepEqual(raises, [2]);
      apply();
      state.clock = { nowMs: 1, term: 1, wallMs: 1 };
      world.levels = { n0: 3, n1: 3, n2: 0 };
      advance();
      assert.deepEqual(raises, [2]);
    },
  },
  {
    title: 'a leader that is still replaying its log does not treat the cluster as new',
    run: () => {
      const { advance, state, world, raises } = createLeader({ n0: 3, n1: 3, n2: 0 });
      state.appliedIndex = 1;
      world.commit = { term: 1, index: 1 };
      advance();
      world.commit = { term: 2, index: 6 };
      advance();
      assert.deepEqual(raises, []);
    },
  },
  {
    title:
      'the leader does not propose a feature level increase while an earlier proposal is in flight',
    run: () => {
      const { advance, apply, raises } = createLeader({ n0: 3, n1: 2, n2: 2 });
      advance();
      advance();
      assert.deepEqual(raises, [2]);
      apply();
      assert.deepEqual(raises, [2]);
    },
  },
  {
    title: 'the leader retries a rejected proposal to increase the feature level',
    run: () => {
      const { advance, wait, world, raises } = createLeader({ n0: 3, n1: 2, n2: 2 });
      world.isBusy = true;
      advance();
      world.isBusy = false;
      wait();
      assert.deepEqual(raises, [2]);
    },
  },
  {
    title: 'a follower does not raise the feature level',
    run: () => {
      const { advance, wait, world, raises } = createLeader({ n0: 3, n1: 3, n2: 3 });
      world.role = 'follower';
      advance();
      wait();
      assert.deepEqual(raises, []);
    },
  },
];
