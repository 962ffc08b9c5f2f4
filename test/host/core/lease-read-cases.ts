import assert from 'node:assert/strict';
import { createCounters } from '../../../src/host/core/counters.ts';
import type { HostContext } from '../../../src/host/core/host-context.ts';
import { ReadBarrier } from '../../../src/host/core/read-barrier.ts';
import type { Case } from '../../fixtures/cases.ts';

const leaseMs = 500;

/** Runs a lease read on a partitioned leader. Returns its consistency or the rejection reason. */
function runLeaseRead(durationMs: number): string | undefined {
  let nowMs = 0;
  let outcome: string | undefined;
  const view = {
    beginLeaseRead: () => ({ index: 1 }),
    leaseReadRemainingMs: (_: unknown, atMs: number) => Math.max(0, leaseMs - atMs),
  };
  const context = {
    host: { view: () => view, now: () => nowMs, checkClock: () => true },
    requests: {
      whenApplied: (_index: number, _applied: number, run: (is: boolean) => void) => run(true),
      confirmLeadership: (callback: (answer: object) => void) => callback({ type: 'refused' }),
    },
    counters: createCounters(),
    applyLoop: { state: { appliedIndex: 1 } },
  };
  const read = (): void => {
    nowMs += durationMs;
  };
  const barrier = new ReadBarrier(context as unknown as HostContext);
  barrier.read({ consistency: 'lease', maxStalenessMs: 0 }, read, answer => {
    outcome = 'refused' in answer ? answer.refused.reason : answer.guarantee.consistency;
  });
  return outcome;
}

/**
 * Cases in which the leader lease expires during a read. A linearizability checker cannot cover
 * them, because the result was valid when the read started.
 */
export const leaseReadCases: readonly Case[] = [
  {
    title: 'a read that outlasts its lease is answered only if a quorum confirms the leader',
    run: () => {
      assert.equal(runLeaseRead(leaseMs - 1), 'lease');
      assert.equal(runLeaseRead(leaseMs), 'notLeader');
    },
  },
];
