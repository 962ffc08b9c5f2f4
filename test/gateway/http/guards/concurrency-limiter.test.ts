import test from 'ava';
import type { Exchange } from '../../../../src/gateway/http/exchange.ts';
import { ConcurrencyLimiter } from '../../../../src/gateway/http/guards/concurrency-limiter.ts';

/** How the admitted writes end. */
type Outcome = 'answered' | 'refused' | 'incompleteBody' | 'longPoll';

/**
 * Starts `count` writes on separate sockets and ends them together. Returns the number admitted.
 */
async function flood(
  limiter: ConcurrencyLimiter,
  count: number,
  advanceClock: () => void,
  outcome: Outcome = 'answered',
  endsAtMs?: number,
): Promise<number> {
  let admittedCount = 0;
  let end = (): void => undefined;
  const finished = new Promise<void>((resolve, reject) => {
    end = outcome === 'refused' || outcome === 'incompleteBody' ? reject : resolve;
  });
  const writes = Array.from({ length: count }, () => {
    const req = { socket: {}, headers: {}, complete: outcome !== 'incompleteBody' };
    const ctx = { req, state: { endsAtMs } } as unknown as Exchange;
    return limiter.run(ctx, () => {
      admittedCount += 1;
      if (outcome === 'longPoll') ctx.state.permit?.release();
      return finished;
    });
  });
  // One event-loop iteration is enough to admit or reject every write.
  await new Promise(resolve => setImmediate(resolve));
  advanceClock();
  end();
  await Promise.allSettled(writes);
  return admittedCount;
}

test('the limit on concurrent writes shrinks while write latency stays high and grows to its maximum once writes are fast again', async t => {
  let nowMs = 0;
  let hasLeader = true;
  const options = { bytesMax: 1, hasLeader: () => hasLeader, nowMs: () => nowMs };
  const limiter = new ConcurrencyLimiter({ writesMax: 4000, ...options });
  const latency = (ms: number) => () => {
    nowMs += ms;
  };
  hasLeader = false;
  t.is(await flood(limiter, 5000, latency(5000)), 1024, 'the initial limit applies');
  hasLeader = true;
  await flood(limiter, 1, latency(1));
  t.is(await flood(limiter, 1000, latency(10_000)), 1000);
  t.is(await flood(limiter, 1000, latency(10_000)), 1000, 'one slow round is ignored');
  const admittedWhileSlow = await flood(limiter, 5000, latency(60_000));
  t.true(
    admittedWhileSlow >= 100 && admittedWhileSlow <= 200,
    `${admittedWhileSlow} admitted after 1000 writes took 10 s`,
  );
  t.is(await flood(limiter, 5000, latency(1), 'refused'), 16, 'the minimum limit applies');
  t.is(await flood(limiter, 5000, latency(1)), 16, 'fast failures do not raise the limit');
  for (let round = 0; round < 20; round += 1) await flood(limiter, 5000, latency(1));
  t.is(await flood(limiter, 5000, latency(1)), 4000, 'the limit grows to its maximum');
});

test('stalled uploads do not lower the limit on concurrent writes, and long polls do not stop slow writes from lowering it', async t => {
  let nowMs = 0;
  const limiter = new ConcurrencyLimiter({
    ...{ writesMax: 4000, bytesMax: 1, hasLeader: () => true, nowMs: () => nowMs },
  });
  const latency = (ms: number) => () => {
    nowMs += ms;
  };
  for (let round = 0; round < 5; round += 1)
    await flood(limiter, 2, latency(10_000), 'incompleteBody');
  t.is(limiter.limit, 1024, 'stalled uploads do not lower the limit');
  for (let round = 0; round < 5; round += 1) {
    await flood(limiter, 1000, latency(10_000));
    await flood(limiter, 1, latency(1), 'longPoll');
  }
  t.true(limiter.limit < 300, `the limit is ${limiter.limit} after 1000 writes took 10 s`);
});

test('a busy limiter rejects writes whose deadline is too close for the recent latency, until latency falls', async t => {
  let nowMs = 0;
  const limiter = new ConcurrencyLimiter({
    ...{ writesMax: 4000, bytesMax: 1, hasLeader: () => true, nowMs: () => nowMs },
  });
  const send = (
    latencyMs: number,
    deadlineMs: number,
    outcome: Outcome = 'answered',
    count = 100,
  ) => {
    const advanceClock = (): void => {
      nowMs += latencyMs;
    };
    return flood(limiter, count, advanceClock, outcome, nowMs + deadlineMs);
  };
  t.is(await send(100, 300), 100);
  t.is(await send(300, 300, 'refused'), 100, 'a latency of 100 ms fits the deadline');
  t.is(await send(1, 300, 'refused'), 16, 'timeouts count as latency');
  t.is(await send(300, 5000), 100, 'a longer deadline is not affected');
  t.is(await send(10, 300), 16);
  t.is(await send(10, 300), 100, 'the writes that are always admitted correct the estimate');
  await send(100, 300);
  const burstCount = await send(100, 300, 'answered', 1000);
  t.true(burstCount > 150 && burstCount <= 200, `${burstCount} admitted after 100 took 100 ms`);
});

test('large writes hold no slot, lower no limit, and use up the bytes of large writes only', async t => {
  let nowMs = 0;
  const limiter = new ConcurrencyLimiter({
    writesMax: 20,
    bytesMax: 5_000_000,
    hasLeader: () => true,
    nowMs: () => nowMs,
  });
  const ends: (() => void)[] = [];
  const write = (bytes: number, isBulk: boolean): Promise<string> => {
    const req = { socket: {}, headers: { 'content-length': bytes }, complete: true };
    const ctx = { req, state: {} } as unknown as Exchange;
    const run = async (): Promise<void> => {
      ctx.state.permit?.addBody(bytes);
      if (isBulk) await new Promise<void>(resolve => ends.push(resolve));
    };
    return limiter.run(ctx, run).then(
      () => 'admitted',
      error => error.code,
    );
  };
  const bulk = Array.from({ length: 50 }, () => write(100_000, true));
  t.deepEqual([await write(100_000, false), await write(100, false)], ['overloaded', 'admitted']);
  for (const end of ends) {
    nowMs += 10_000;
    end();
    await new Promise(resolve => setImmediate(resolve));
  }
  t.deepEqual(new Set(await Promise.all(bulk)), new Set(['admitted']));
  t.deepEqual([limiter.limit, await write(5_000_000, false)], [20, 'admitted']);
});

test('a large body is refused at once if the backlog of the bulk lane would outlast its deadline', async t => {
  let nowMs = 0;
  const limiter = new ConcurrencyLimiter({
    writesMax: 1000,
    bytesMax: 1e9,
    hasLeader: () => true,
    nowMs: () => nowMs,
  });
  const ends: (() => void)[] = [];
  const write = (bytes: number, deadlineMs: number): void => {
    const req = { socket: {}, headers: { 'content-length': bytes }, complete: true };
    const ctx = { req, state: { endsAtMs: nowMs + deadlineMs } } as unknown as Exchange;
    const run = (): Promise<void> => {
      ctx.state.permit?.addBody(bytes);
      return new Promise<void>(resolve => ends.push(resolve));
    };
    limiter.run(ctx, run).catch(() => undefined);
  };
  for (let count = 0; count < 100; count += 1) write(100_000, 60_000);
  for (const end of ends.splice(0)) {
    nowMs += 10;
    end();
    await new Promise(resolve => setImmediate(resolve));
  }
  for (let count = 0; count < 500; count += 1) write(100_000, 2990);
  t.is(ends.length, 150, 'at 10 ms each, these commit within half of their deadline');
  write(100, 2990);
  write(100_000, 60_000);
  t.is(ends.length, 152);
});
