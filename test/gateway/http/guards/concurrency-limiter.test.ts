import test from 'ava';
import type { Exchange } from '../../../../src/gateway/http/exchange.ts';
import { Turnstile } from '../../../../src/gateway/http/guards/concurrency-limiter.ts';

/** What becomes of those that were let in. */
type End = 'answered' | 'refused' | 'never whole' | 'left to wait';

/** Lets in as many as it takes, each over a connection of its own; they end together, later. */
async function flood(
  turnstile: Turnstile,
  count: number,
  pass: () => void,
  how: End = 'answered',
): Promise<number> {
  let letIn = 0;
  let end = (): void => undefined;
  const over = new Promise<void>((resolve, reject) => {
    end = how === 'refused' || how === 'never whole' ? reject : resolve;
  });
  const visits = Array.from({ length: count }, () => {
    const req = { socket: {}, headers: {}, complete: how !== 'never whole' };
    const ctx = { req, state: {} } as unknown as Exchange;
    return turnstile.pass(ctx, () => {
      letIn += 1;
      if (how === 'left to wait') ctx.state.visit?.leave();
      return over;
    });
  });
  // Those who are turned away are so at once.
  await new Promise(resolve => setImmediate(resolve));
  pass();
  end();
  await Promise.allSettled(visits);
  return letIn;
}

test('when answers are late, only so many are let in as can be done soon; then more again', async t => {
  let nowMs = 0;
  let leads = true;
  const options = { bytesMax: 1, hasLeader: () => leads, nowMs: () => nowMs };
  const turnstile = new Turnstile({ writesMax: 4000, ...options });
  const takes = (ms: number) => () => {
    nowMs += ms;
  };
  leads = false;
  t.is(await flood(turnstile, 5000, takes(5000)), 1024, 'while nobody leads nothing is learned');
  leads = true;
  await flood(turnstile, 1, takes(1));
  t.is(await flood(turnstile, 1000, takes(10_000)), 1000);
  t.is(await flood(turnstile, 1000, takes(10_000)), 1000, 'to be late once says nothing');
  const slow = await flood(turnstile, 5000, takes(60_000));
  t.true(slow >= 100 && slow <= 200, `${slow} let in, when 1000 take ten seconds`);
  t.is(await flood(turnstile, 5000, takes(1), 'refused'), 16, 'never fewer');
  t.is(await flood(turnstile, 5000, takes(1)), 16, 'that some were refused says nothing');
  for (let round = 0; round < 20; round += 1) await flood(turnstile, 5000, takes(1));
  t.is(await flood(turnstile, 5000, takes(1)), 4000, 'as before, and more');
});

test('a body that never comes, or who waits for something else, says nothing of the cluster', async t => {
  let nowMs = 0;
  const turnstile = new Turnstile({
    ...{ writesMax: 4000, bytesMax: 1, hasLeader: () => true, nowMs: () => nowMs },
  });
  const takes = (ms: number) => () => {
    nowMs += ms;
  };
  for (let round = 0; round < 5; round += 1)
    await flood(turnstile, 2, takes(10_000), 'never whole');
  t.is(turnstile.limit, 1024, 'two that stand still');
  for (let round = 0; round < 5; round += 1) {
    await flood(turnstile, 1000, takes(10_000));
    await flood(turnstile, 1, takes(1), 'left to wait');
  }
  t.true(turnstile.limit < 300, `${turnstile.limit} at a time, when 1000 take ten seconds`);
});
