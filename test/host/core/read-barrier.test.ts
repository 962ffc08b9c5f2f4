import test from 'ava';
import type { ReadRejection } from '../../../src/host/core/rejection.ts';
import { boundedReadCases, stuckFollower } from './bounded-read-cases.ts';
import { leaseReadCases } from './lease-read-cases.ts';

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

for (const { title, run } of [...boundedReadCases, ...leaseReadCases])
  test(title, t => t.notThrows(run));
