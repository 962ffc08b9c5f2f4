import assert from 'node:assert/strict';
import type { Client, ConsumeOptions } from '../../../src/sdk/client.ts';
import type { Case } from '../../fixtures/cases.ts';
import { createServer } from '../../host/core/stream-cases.ts';
import { connectToFixture } from './journal-server.ts';
import { range } from './streams.ts';

const stream = 's';

/** Consumes with a handler that fails on more than two entries. Gives up after four failures in a row. */
async function consumeInPairs(
  { log }: Client,
  options: ConsumeOptions,
  afterCommit?: (end: number) => Promise<unknown>,
): Promise<number[]> {
  const handled: number[] = [];
  const stop = new AbortController();
  let failures = 0;
  await log
    .consume(
      'c',
      async (entries, { commit, end }) => {
        if (entries.length > 2) throw new Error('too many entries');
        await commit();
        handled.push(...entries.map(({ seq }) => seq));
        failures = 0;
        await afterCommit?.(end);
      },
      {
        stream,
        untilCaughtUp: true,
        signal: stop.signal,
        onError: () => ++failures === 4 && stop.abort(),
        ...options,
      },
    )
    .catch(error => assert.equal(error, stop.signal.reason));
  return handled;
}

/** Runs a case on a stream with appends of the given lengths. */
const withAppends =
  (counts: readonly number[], run: (client: Client) => Promise<void>) => async () => {
    const client = connectToFixture(await createServer());
    try {
      for (const count of counts) await client.log.append(Array(count).fill({}), { stream });
      await run(client);
    } finally {
      await client.close();
    }
  };

const toSeqs = (first: number, last: number): number[] =>
  range(last - first + 1).map(n => first + n);

export const splitAppendCases: readonly Case[] = [
  {
    title: 'a consumer gets through the rest of an append that it has split, also after a trim',
    run: withAppends([6], async client => {
      const trim = (before: number) => client.log.trim({ stream, before });
      assert.deepEqual(await consumeInPairs(client, { limit: 4 }, trim), toSeqs(1, 6));
    }),
  },
  {
    title: 'a consumer that starts within an append splits its rest, but not the next append',
    run: withAppends([6, 3], async client => {
      assert.deepEqual(await consumeInPairs(client, { from: 3, limit: 4 }), toSeqs(3, 6));
    }),
  },
];
