import { setImmediate as flush } from 'node:timers/promises';
import test from 'ava';
import { SlowRequestLog } from '../../../src/gateway/http/slow-requests.ts';

const tracedEntry = { durableMs: 900, committedMs: 950.4, appliedMs: 952 };

function createLog(describe = async () => ({ telemetry: { tracedEntry } })) {
  const lines: string[] = [];
  const clock = { nowMs: 0 };
  const log = new SlowRequestLog({
    thresholdMs: 1000,
    client: { leader: 'n1', describe } as never,
    warn: line => lines.push(line),
    nowMs: () => clock.nowMs,
  });
  /** Ends a request that was queued for 10 ms and reached its handler after 30 ms. */
  const finish = async (durationMs: number, extraState: object = {}): Promise<void> => {
    const arrivedAtMs = clock.nowMs - durationMs;
    const state = {
      requestId: 'ID',
      endsAtMs: arrivedAtMs + 5000,
      timeLeftMs: 4970,
      ...extraState,
    };
    log.observe(
      { method: 'PUT', status: 201, state } as never,
      '/v1/kv/*key',
      arrivedAtMs,
      arrivedAtMs + 10,
    );
    await flush();
  };
  return { log, lines, clock, finish };
}

test('a slow write is logged with the time spent in the gateway and on the leader', async t => {
  const { lines, finish } = createLog();
  await finish(1000, { logIndex: 7 });
  t.deepEqual(lines, [
    'slow request ID: PUT /v1/kv/*key returned 201 after 1000 ms (queued 10 ms, admission and ' +
      'upload 20 ms, cluster 970 ms); after n1 appended entry 7, it was synced in 900 ms, ' +
      'committed in 950 ms and applied in 952 ms',
  ]);
});

test('a slow write is logged even if the leader does not respond', async t => {
  const { lines, finish } = createLog(() => Promise.reject(new Error('unreachable')));
  await finish(1000, { logIndex: 7 });
  t.regex(lines.join(), /cluster 970 ms\)$/);
});

test('fast requests and long polls are neither logged nor counted', async t => {
  const { log, lines, finish } = createLog();
  await finish(999);
  await finish(30_000, { isLongPoll: true });
  t.deepEqual([lines, log.count], [[], 0]);
});

test('after a burst of five lines, one line per ten seconds reports how many were left out', async t => {
  const { log, lines, clock, finish } = createLog();
  for (let count = 0; count < 100; count += 1) await finish(2000);
  t.is(lines.length, 5);
  clock.nowMs = 10_000;
  for (let count = 0; count < 2; count += 1) await finish(2000);
  t.is(lines.length, 6);
  t.regex(lines[5] ?? '', /; 95 earlier ones were not logged$/);
  t.is(log.count, 102);
});
