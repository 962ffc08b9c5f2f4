import assert from 'node:assert/strict';
import { createCounters } from '../../../src/host/core/counters.ts';
import type { HostContext } from '../../../src/host/core/host-context.ts';
import { ReadBarrier } from '../../../src/host/core/read-barrier.ts';
import type { Case } from '../../fixtures/cases.ts';

const leaseMs = 500;

/** Runs a lease read on a partitioned leader. Returns its consistency or the rejection reason. */
function runLeaseRead(durationMs: number, appliedIndex = 1): string | undefined {
  let nowMs = 0;
  let outcome: string | undefined;
  const view = {
    beginLeaseRead: () => ({ index: 1 }),
    leaseReadRemainingMs: (_: unknown, atMs: number) => Math.max(0, leaseMs - atMs),
  };
  const context = {
    host: { view: () => view, now: () => nowMs, checkClock: () => true },
    requests: {
      whenApplied: (index: number, applied: number, run: (isApplied: boolean) => void) =>
        run(applied >= index),
      confirmLeadership: (callback: (answer: object) => void) => callback({ type: 'refused' }),
    },
    counters: createCounters(),
    applyLoop: { state: { appliedIndex } },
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
 * Cases that a linearizability checker misses: a read that outlasts its lease was valid when it
 * started, and a simulated leader is rarely slow to apply an entry.
 */
export const leaseReadCases: readonly Case[] = [
  {
    title: 'a read that outlasts its lease is answered only if a quorum confirms the leader',
    run: () => {
      assert.equal(runLeaseRead(leaseMs - 1), 'lease');
      assert.equal(runLeaseRead(leaseMs), 'notLeader');
    },
  },
  {
    title: 'a lease read is not served before its read index is applied',
    run: () => assert.equal(runLeaseRead(0, 0), 'overloaded'),
  },
];
