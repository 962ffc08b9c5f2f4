import test from 'ava';
import { view } from '../../../src/consensus/index.ts';
import type { Timers } from '../../../src/host/core/environment.ts';
import type { HostContext } from '../../../src/host/core/host-context.ts';
import { PendingRequests } from '../../../src/host/core/pending-requests.ts';
import { ReadBarrier } from '../../../src/host/core/read-barrier.ts';
import type { ReadRejection } from '../../../src/host/core/rejection.ts';
import { leaseReadCases } from './lease-read-cases.ts';

/** A follower that receives heartbeats but applies nothing, as if its disk were full. */
function stuckFollower() {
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
  const requests = new PendingRequests(host as never, { after });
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
  const read = (maxStalenessMs: number, callback: (result: string | ReadRejection) => void): void =>
    barrier.read(
      { consistency: 'bounded', maxStalenessMs },
      () => 'value',
      result => callback('refused' in result ? result.refused : result.value),
    );
  return { read, pass: advanceTime, requests, timers };
}

test('a bounded-staleness read times out within its staleness limit if the entry it waits for is never applied', t => {
  const { read, pass: advanceTime, timers } = stuckFollower();
  const results: (string | ReadRejection)[] = [];
  for (let count = 0; count < 100; count += 1) {
    read(500, result => results.push(result));
    advanceTime(10);
  }
  t.true(results.length >= 50, `only ${results.length} of 100 reads finished within 1 s`);
  advanceTime(500);
  t.is(results.length, 100);
  t.true(results.every(result => typeof result !== 'string' && result.reason === 'tooStale'));
  t.is(timers.length, 0, 'no timers remain');
});

test('a bounded-staleness read waits at most ten seconds, and a NaN bound is rejected immediately', t => {
  const { read, pass: advanceTime } = stuckFollower();
  const results: (string | ReadRejection)[] = [];
  read(1e9, result => results.push(result));
  advanceTime(9999);
  t.is(results.length, 0);
  advanceTime(1);
  t.like(results, [{ reason: 'tooStale', detail: 'entry 100 is not applied on this server yet' }]);
  read(Number.NaN, result => results.push(result));
  t.like(results[1], { reason: 'tooStale' });
});

test('ReadBarrier queues up to 10,000 reads that wait for a log entry to be applied, and rejects the next one', t => {
  const { read, requests, timers } = stuckFollower();
  let servedCount = 0;
  let rejectedCount = 0;
  for (let count = 0; count < 10_001; count += 1) {
    read(500, result => {
      if (result === 'value') servedCount += 1;
      else rejectedCount += 1;
    });
  }
  t.deepEqual([servedCount, rejectedCount], [0, 1]);
  requests.advanced(100);
  t.deepEqual([servedCount, rejectedCount, timers.length], [10_000, 1, 0]);
});

for (const { title, run } of leaseReadCases) test(title, t => t.notThrows(run));
