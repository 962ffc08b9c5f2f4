import assert from 'node:assert/strict';
import { ConditionMonitor } from '../../../src/common/conditions/monitor.ts';
import { featureLevels } from '../../../src/common/feature-levels.ts';
import { mebibyte } from '../../../src/common/types.ts';
import type { HostContext } from '../../../src/host/core/host-context.ts';
import { joinBudgetBytes } from '../../../src/host/core/member-budgets.ts';
import { QuotaManager } from '../../../src/host/core/quota-manager.ts';
import type { Case } from '../../fixtures/cases.ts';
import { putKey } from '../../fixtures/commands.ts';
import { LogHarness } from '../../machines/runtime/log-harness.ts';

const largeValue = 'x'.repeat(mebibyte);

/**
 * Starts n0 as the leader of n0 to n2 and, optionally, the non-voter n3. Its memory budget is 500,
 * and its proposals commit immediately. All budgets are in MiB.
 */
function startLeader({ hasNonVoter = false } = {}) {
  const log = new LogHarness();
  log.state.level = featureLevels.memoryQuota;
  const world = { appliedTerm: 2, budgets: [] as readonly number[], nowMs: 0, gossipAgeMs: 0 };
  const timers: (() => void)[] = [];
  const listeners: (() => void)[] = [];
  const ids = ['n0', 'n1', 'n2', ...(hasNonVoter ? ['n3'] : [])];
  const view = {
    role: 'leader',
    term: 2,
    identity: { id: 'n0', memoryBudgetBytes: 500 * mebibyte },
    timings: { heartbeatIntervalMs: 200, electionTimeoutMs: 1000 },
    config: { members: ids.map(id => ({ id, directoryId: id, isVoter: id !== 'n3' })) },
    smallJoiners: [],
    positionAt: () => ({ term: world.appliedTerm }),
    describe: () => ({
      facts: world.budgets.map((budget, n) => ({
        fact: { owner: ids[n + 1], directoryId: ids[n + 1], memoryBudgetBytes: budget * mebibyte },
        ageMs: world.gossipAgeMs,
      })),
    }),
  };
  const conditions = new ConditionMonitor('n0');
  const context = {
    applyLoop: log,
    conditions,
    host: { view: () => view, now: () => world.nowMs },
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
    return log.state.quotaBytes && log.state.quotaBytes / mebibyte;
  };
  /** Writes `count` MiB to new keys or, with `keepsHistory`, to revisions of one key. */
  const write = (count: number, { keepsHistory = false } = {}): void => {
    log.open();
    for (let n = 0; n < count; n += 1) log.do(putKey(keepsHistory ? 'key' : `key${n}`, largeValue));
  };
  const listConditions = () => conditions.list().map(({ code, cause }) => `${code}: ${cause}`);
  return { state: log.state, world, quotaWith, write, listConditions };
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
    title: 'the leader proposes no memory quota during log replay',
    run: () => {
      const { world, quotaWith } = startLeader();
      world.appliedTerm = 1;
      assert.equal(quotaWith(900, 900), undefined);
    },
  },
  {
    title: 'one member with a budget near the usage does not lower the quota, and is reported',
    run: () => {
      const { quotaWith, write, listConditions } = startLeader({ hasNonVoter: true });
      assert.equal(quotaWith(900, 900, 900), 500);
      write(30);
      assert.deepEqual(listConditions(), []);
      assert.equal(quotaWith(900, 900, 32), 500);
      assert.equal(quotaWith(32, 900, 900), 500);
      assert.match(listConditions().join(), /^memberTooSmall: n1 .* budget is 32 MiB/);
    },
  },
  {
    title: 'one member lowers the quota only if the key history still fits',
    run: () => {
      const { quotaWith, write, listConditions } = startLeader({ hasNonVoter: true });
      assert.equal(quotaWith(900, 900, 900), 500);
      write(10, { keepsHistory: true });
      assert.equal(quotaWith(900, 900, 64), 500);
      assert.deepEqual(listConditions(), []);
      assert.equal(quotaWith(900, 900, 200), 200);
    },
  },
  {
    title: 'the quota falls below the usage if a majority of the voters cannot hold more',
    run: () => {
      const { state, quotaWith, write, listConditions } = startLeader();
      assert.equal(quotaWith(900, 900), 500);
      write(40);
      assert.equal(quotaWith(32, 32), 32);
      assert.match(listConditions().join(), /^quotaLow: .* of 32 MiB, set by n1, n2 /);
      assert.equal(joinBudgetBytes(state), 32 * mebibyte);
    },
  },
  {
    title: 'a member that sets the quota keeps setting it when the state fills it',
    run: () => {
      const { quotaWith, write } = startLeader();
      assert.equal(quotaWith(900, 32), 32);
      write(25);
      assert.equal(quotaWith(900, 32), 32);
    },
  },
  {
    title: 'a non-voter that is down stops limiting the quota, but a voter does not',
    run: () => {
      const { world, quotaWith } = startLeader({ hasNonVoter: true });
      assert.equal(quotaWith(900, 300, 32), 32);
      world.gossipAgeMs = 5000;
      assert.equal(quotaWith(900, 300, 32), 32);
      world.gossipAgeMs = 11_000;
      assert.equal(quotaWith(900, 300, 32), 300);
    },
  },
  {
    title: 'a non-voter that a new leader never hears from stops limiting the quota',
    run: () => {
      const { state, world, quotaWith } = startLeader({ hasNonVoter: true });
      state.quotaBytes = 32 * mebibyte;
      assert.equal(quotaWith(900, 900), 32);
      world.nowMs = 11_000;
      assert.equal(quotaWith(900, 900), 500);
    },
  },
];
