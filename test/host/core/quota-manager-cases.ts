import assert from 'node:assert/strict';
import type { HostContext } from '../../../src/host/core/host-context.ts';
import { QuotaManager } from '../../../src/host/core/quota-manager.ts';
import { quotaLevel } from '../../../src/machines/contract/memory-estimate.ts';
import type { Case } from '../../fixtures/cases.ts';
import { LogHarness } from '../../machines/runtime/log-harness.ts';

/**
 * Starts n0 as the leader of three members, with a memory budget of 500. Its proposals commit
 * immediately.
 */
function startLeader() {
  const log = new LogHarness();
  log.state.level = quotaLevel;
  const world = { appliedTerm: 2, budgets: [] as readonly number[] };
  const timers: (() => void)[] = [];
  const listeners: (() => void)[] = [];
  const view = {
    role: 'leader',
    term: 2,
    identity: { id: 'n0', memoryBudgetBytes: 500 },
    config: { members: ['n0', 'n1', 'n2'].map(id => ({ id, directoryId: id })) },
    positionAt: () => ({ term: world.appliedTerm }),
    memberFacts: () =>
      world.budgets.map((memoryBudgetBytes, n) => ({ owner: `n${n + 1}`, memoryBudgetBytes })),
  };
  const context = {
    applyLoop: log,
    host: { view: () => view },
    timers: { after: (_: number, run: () => void) => timers.push(run) },
    requests: {
      onAdvance: (run: () => void) => listeners.push(run),
      appliedAt: (_: unknown, run: () => void) => run(),
      propose: (payloads: Uint8Array[], respond: (answer: object) => void) => {
        for (const payload of payloads) log.apply(payload);
        respond({ type: 'appended' });
      },
    },
  };
  new QuotaManager(context as unknown as HostContext).start();
  const quotaWith = (...budgets: number[]): number | undefined => {
    world.budgets = budgets;
    for (const run of [...timers.splice(0), ...listeners]) run();
    return log.state.quotaBytes;
  };
  return { state: log.state, world, quotaWith };
}

export const quotaManagerCases: readonly Case[] = [
  {
    title:
      'the memory quota equals the smallest member’s memory budget, and each change takes one log entry',
    run: () => {
      const { state, quotaWith } = startLeader();
      assert.equal(quotaWith(900, 300), 300);
      assert.equal(quotaWith(800, 300), 300);
      assert.equal(quotaWith(800, 700), 500);
      assert.equal(state.appliedIndex, 2);
    },
  },
  {
    title: 'the memory quota can fall but not rise while a member’s memory budget is unknown',
    run: () => {
      const { quotaWith } = startLeader();
      assert.equal(quotaWith(900, 300), 300);
      assert.equal(quotaWith(900), 300);
      assert.equal(quotaWith(200, 0), 200);
    },
  },
  {
    title:
      'the leader proposes no memory quota during log replay or before the feature level supports quotas',
    run: () => {
      const { state, world, quotaWith } = startLeader();
      state.level = quotaLevel - 1;
      assert.equal(quotaWith(900, 900), undefined);
      state.level = quotaLevel;
      world.appliedTerm = 1;
      assert.equal(quotaWith(900, 900), undefined);
    },
  },
];
