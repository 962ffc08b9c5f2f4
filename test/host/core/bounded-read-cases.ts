import assert from 'node:assert/strict';
import { view } from '../../../src/consensus/index.ts';
import type { Timers } from '../../../src/host/core/environment.ts';
import type { HostContext } from '../../../src/host/core/host-context.ts';
import { PendingRequests } from '../../../src/host/core/pending-requests.ts';
import { ReadBarrier } from '../../../src/host/core/read-barrier.ts';
import type { ReadRejection } from '../../../src/host/core/rejection.ts';
import type { Case } from '../../fixtures/cases.ts';

/** A follower that receives heartbeats but applies nothing, as if its disk were full. */
export function stuckFollower() {
  let nowMs = 0;
  const timers: { atMs: number; run: () => void }[] = [];
  const replica = {
    role: 'follower',
    timings: { clockDriftMax: 0.1 },
    freshness: {
      freshnessBound: { asOf: 0, upTo: { term: 1, index: 100 } },
      clockTrustedSince: Number.NEGATIVE_INFINITY,
    },
    commit: { term: 1, index: 50 },
    recovery: {},
    term: 1,
  };
  const after: Timers['after'] = (delayMs, run) => {
    const timer = { atMs: nowMs + delayMs, run };
    timers.push(timer);
    return () => timers.splice(timers.indexOf(timer), 1);
  };
  const host = {
    view: () => view(replica as never),
    now: () => nowMs,
    checkClock: () => true,
    dispatch: () => undefined,
  };
  const requests = new PendingRequests(host as never, { after }, () => true);
  const counters = { refusedReads: 0, boundedReads: 0 };
  const applyLoop = { state: { appliedIndex: 50 } };
  const barrier = new ReadBarrier({
    host,
    requests,
    counters,
    applyLoop,
  } as unknown as HostContext);
  const advanceTime = (ms: number): void => {
    nowMs += ms;
    for (const timer of [...timers]) if (timer.atMs <= nowMs) timer.run();
    // Heartbeats keep arriving although no entries are applied.
    replica.freshness.freshnessBound = { ...replica.freshness.freshnessBound, asOf: nowMs };
  };
  const read = (
    maxStalenessMs: number,
    callback: (result: string | ReadRejection) => void,
    lagMaxMs = 0,
  ): void =>
    barrier.read(
      { consistency: 'bounded', maxStalenessMs, lagMaxMs },
      () => 'value',
      result => callback('refused' in result ? result.refused : result.value),
    );
  /** Returns the reply to a read that needs no further entry and takes `durationMs`. */
  const readSlowly = (maxStalenessMs: number, durationMs: number): unknown => {
    let reply: unknown;
    applyLoop.state.appliedIndex = 100;
    barrier.read(
      { consistency: 'bounded', maxStalenessMs },
      () => advanceTime(durationMs),
      result => {
        reply = 'refused' in result ? result.refused.reason : result.guarantee.consistency;
      },
    );
    return reply;
  };
  return { read, readSlowly, pass: advanceTime, requests, timers };
}

/** Cases that few simulations reach, because a simulated follower rarely stops applying entries. */
export const boundedReadCases: readonly Case[] = [
  {
    title: 'a bounded read that waits for an entry times out within its staleness limit',
    run: () => {
      const { read, pass: advanceTime, timers } = stuckFollower();
      const results: (string | ReadRejection)[] = [];
      for (let count = 0; count < 100; count += 1) {
        read(500, result => results.push(result));
        advanceTime(10);
      }
      assert.ok(results.length >= 50, `only ${results.length} of 100 reads finished within 1 s`);
      advanceTime(500);
      assert.equal(results.length, 100);
      assert.ok(
        results.every(result => typeof result !== 'string' && result.reason === 'tooStale'),
      );
      assert.equal(timers.length, 0, 'no timers remain');
    },
  },
  {
    title: 'a bounded read in place of the leader waits for an entry only for its lag limit',
    run: () => {
      const { read, pass: advanceTime } = stuckFollower();
      const results: (string | ReadRejection)[] = [];
      read(2000, result => results.push(result), 300);
      advanceTime(299);
      assert.equal(results.length, 0);
      advanceTime(1);
      assert.equal((results[0] as ReadRejection).reason, 'tooStale');
    },
  },
  {
    title: 'a bounded read is refused if its data becomes too old while it runs',
    run: () => {
      assert.equal(stuckFollower().readSlowly(500, 400), 'bounded');
      assert.equal(stuckFollower().readSlowly(500, 600), 'tooStale');
    },
  },
];
