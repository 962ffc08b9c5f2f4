import assert from 'node:assert/strict';
import { createCounters } from '../../src/host/core/counters.ts';
import type { HostContext } from '../../src/host/core/host-context.ts';
import { ReadGate } from '../../src/host/core/read-barrier.ts';
import type { Case } from '../fixtures/cases.ts';

const leaseMs = 500;

/** Runs a lease read on a partitioned leader. Returns its consistency or the rejection reason. */
function outcomeOfRead(takesMs: number): string | undefined {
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
      confirmLeadership: (tell: (answer: object) => void) => tell({ type: 'refused' }),
    },
    counters: createCounters(),
    applyLoop: { state: { appliedIndex: 1 } },
  };
  const read = (): void => {
    nowMs += takesMs;
  };
  const gate = new ReadGate(context as unknown as HostContext);
  gate.read({ consistency: 'lease', maxStalenessMs: 0 }, read, answer => {
    outcome = 'refused' in answer ? answer.refused.reason : answer.warrant.consistency;
  });
  return outcome;
}

/** A linearizability checker cannot catch this: the read is linearizable at its start. */
export const leaseReadCases: readonly Case[] = [
  {
    title: 'a read that outlasts its lease is answered only if a quorum confirms the leader',
    play: () => {
      assert.equal(outcomeOfRead(leaseMs - 1), 'lease');
      assert.equal(outcomeOfRead(leaseMs), 'notLeader');
    },
  },
];
