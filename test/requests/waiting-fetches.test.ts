import { once } from 'node:events';
import { setImmediate as nextTurn } from 'node:timers/promises';
import test from 'ava';
import { WaitingFetches } from '../../src/requests/bullmq/waiting-fetches.ts';

/** Starts fetches whose cursors are their numbers. Their polls end only when a signal aborts. */
function startFetches(count: number, lastWaitMs = 60_000) {
  const polled: number[] = [];
  const fetched: number[] = [];
  const fetches = new WaitingFetches({
    async poll(_client, { after }, signal, released = signal) {
      polled.push(after);
      await Promise.race([once(signal, 'abort'), once(released, 'abort')]);
      return { events: [], through: after, isCompacted: false };
    },
  });
  const callers = Array.from({ length: count }, () => new AbortController());
  const waits = callers.map(async ({ signal }, after) => {
    const waitMs = after === count - 1 ? lastWaitMs : 60_000;
    const operation = { op: 'bullmq.fetch', queue: 'q', atMs: 0 } as never;
    const { fetch } = await fetches.wait({} as never, operation, { after, waitMs }, signal);
    if (fetch !== undefined) fetched.push(after);
  });
  const add = (length: number): void => {
    const jobs = Array.from({ length }, () => ({ queue: 'q', delayMs: 0 }));
    fetches.announce({ success: [{ op: 'bullmq.add', atMs: 1, jobs }] } as never);
  };
  return { polled, fetched, callers, waits, add };
}

const first = (length: number): number[] => Array.from({ length }, (_, index) => index);

test('eight fetches of a queue watch, and the next takes over from its own cursor', async t => {
  const { polled, fetched, callers, waits } = startFetches(300);
  t.deepEqual(polled, first(8));
  for (const index of [8, 3]) callers[index]?.abort();
  await nextTurn();
  t.deepEqual(polled, [...first(8), 9]);
  for (const caller of callers.toReversed()) caller.abort();
  await Promise.all(waits);
  t.deepEqual(fetched, []);
});

test('an add releases one fetch per job, and first those that do not watch', async t => {
  const { polled, fetched, waits, add } = startFetches(12);
  add(2);
  await nextTurn();
  t.deepEqual(fetched, [8, 9]);
  add(20);
  await Promise.all(waits);
  t.deepEqual([fetched.length, polled], [12, first(8)]);
});

test('a fetch that never watches is sent when its time is up', async t => {
  const { polled, fetched, waits, add } = startFetches(9, 1);
  await waits[8];
  t.deepEqual([fetched, polled], [[8], first(8)]);
  add(8);
});
