import test from 'ava';
import type { Exchange } from '../../../../src/gateway/http/exchange.ts';
import { Turnstile } from '../../../../src/gateway/http/guards/concurrency-limiter.ts';

/** How the admitted writes end. */
type End = 'answered' | 'refused' | 'incompleteBody' | 'longPoll';

/**
 * Starts `count` writes on separate sockets and ends them together. Returns the number admitted.
 */
async function flood(
  turnstile: Turnstile,
  count: number,
  pass: () => void,
  how: End = 'answered',
): Promise<number> {
  let letIn = 0;
  let end = (): void => undefined;
  const over = new Promise<void>((resolve, reject) => {
    end = how === 'refused' || how === 'incompleteBody' ? reject : resolve;
  });
  const visits = Array.from({ length: count }, () => {
    const req = { socket: {}, headers: {}, complete: how !== 'incompleteBody' };
    const ctx = { req, state: {} } as unknown as Exchange;
    return turnstile.pass(ctx, () => {
      letIn += 1;
      if (how === 'longPoll') ctx.state.visit?.leave();
      return over;
    });
  });
  // One event-loop iteration is enough to admit or reject every write.
  await new Promise(resolve => setImmediate(resolve));
  pass();
  end();
  await Promise.allSettled(visits);
  return letIn;
}

test('the concurrency limit shrinks under sustained high latency and then recovers', async t => {
  let nowMs = 0;
  let leads = true;
  const options = { bytesMax: 1, hasLeader: () => leads, nowMs: () => nowMs };
  const turnstile = new Turnstile({ writesMax: 4000, ...options });
  const takes = (ms: number) => () => {
    nowMs += ms;
  };
  leads = false;
  t.is(await flood(turnstile, 5000, takes(5000)), 1024, 'the initial limit applies');
  leads = true;
  await flood(turnstile, 1, takes(1));
  t.is(await flood(turnstile, 1000, takes(10_000)), 1000);
  t.is(await flood(turnstile, 1000, takes(10_000)), 1000, 'one slow round is ignored');
  const slow = await flood(turnstile, 5000, takes(60_000));
  t.true(slow >= 100 && slow <= 200, `${slow} admitted after 1000 writes took 10 s`);
  t.is(await flood(turnstile, 5000, takes(1), 'refused'), 16, 'the minimum limit applies');
  t.is(await flood(turnstile, 5000, takes(1)), 16, 'fast failures do not raise the limit');
  for (let round = 0; round < 20; round += 1) await flood(turnstile, 5000, takes(1));
  t.is(await flood(turnstile, 5000, takes(1)), 4000, 'the limit grows to its maximum');
});

test('incomplete uploads and long polls do not affect the concurrency limit', async t => {
  let nowMs = 0;
  const turnstile = new Turnstile({
    ...{ writesMax: 4000, bytesMax: 1, hasLeader: () => true, nowMs: () => nowMs },
  });
  const takes = (ms: number) => () => {
    nowMs += ms;
  };
  for (let round = 0; round < 5; round += 1)
    await flood(turnstile, 2, takes(10_000), 'incompleteBody');
  t.is(turnstile.limit, 1024, 'stalled uploads do not lower the limit');
  for (let round = 0; round < 5; round += 1) {
    await flood(turnstile, 1000, takes(10_000));
    await flood(turnstile, 1, takes(1), 'longPoll');
  }
  t.true(turnstile.limit < 300, `the limit is ${turnstile.limit} after 1000 writes took 10 s`);
});
