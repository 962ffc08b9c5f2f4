import assert from 'node:assert/strict';
import type { Case } from '../../fixtures/cases.ts';
import { incrementTwoKeys, withGateway } from './call-gateway.ts';
import { range } from './streams.ts';

/** Sends reads of keys in one request, and returns the response once its first results are known. */
function shareReads(url: string, searches: readonly string[], deadlineMs = 60_000) {
  const calls = searches.map(search => ({ method: 'GET', path: `/v1/kv?${search}`, deadlineMs }));
  const headers = { 'content-type': 'application/json' };
  return fetch(`${url}/v1/calls`, { method: 'POST', headers, body: JSON.stringify({ calls }) });
}

export const sharedCallCases: readonly Case[] = [
  {
    title: "the hint for an Idempotency-Key on a shared request names each call's key",
    run: () =>
      withGateway(async ({ url }) => {
        const headers = { 'content-type': 'application/json', 'idempotency-key': 'a' };
        const body = JSON.stringify({ calls: [{ method: 'GET', path: '/v1/kv' }] });
        const text = await (
          await fetch(`${url}/v1/calls`, { method: 'POST', headers, body })
        ).text();
        assert.match(text, /idempotencyKey/);
        assert.doesNotMatch(text, /safe to retry/);
      }),
  },
  {
    title: 'a shared request runs only the first of its large reads, and all of its small ones',
    run: () =>
      withGateway(async ({ client, url, queries }) => {
        await client.kv.put('large', 'x'.repeat(40_000));
        for (const [search, status, queryCount] of [
          ['prefix=large', 303, 1],
          ['prefix=large&limit=1', 303, 1],
          ['prefix=small', 200, 64],
        ] as const) {
          queries.length = 0;
          const text = await (
            await shareReads(
              url,
              range(64).map(() => search),
            )
          ).text();
          assert.deepEqual(
            text.match(/(?<="status":)\d+/g),
            range(64).map(() => `${status}`),
          );
          assert.equal(queries.length, queryCount, search);
        }
      }),
  },
  {
    title: 'after many small pages, shared reads start together until one is large',
    run: () =>
      withGateway(async ({ client, url, queries }) => {
        await client.kv.put('large', 'x'.repeat(40_000));
        const countQueries = async (search: string): Promise<number> => {
          queries.length = 0;
          await (
            await shareReads(
              url,
              range(64).map(() => search),
            )
          ).text();
          return queries.length;
        };
        for (const _ of range(4)) await countQueries('prefix=small');
        assert.deepEqual(
          [await countQueries('prefix=large'), await countQueries('prefix=large')],
          [64, 1],
        );
      }),
  },
  {
    title: 'a shared read that waits behind a slow page is told to travel alone',
    run: () =>
      withGateway(async ({ url }) => {
        const { body } = await shareReads(url, ['prefix=slow', 'prefix=a'], 3000);
        const chunk = await body?.getReader().read();
        assert.match(Buffer.from(chunk?.value).toString(), /"call":1,"status":303/);
      }),
  },
  {
    title: 'a call in a shared request takes effect once for its idempotency key',
    run: () =>
      withGateway(async ({ client, url }) => {
        const body = '{"then":[{"op":"incr","key":"a","by":1}]}';
        const calls = [{ method: 'POST', path: '/v1/txn', body, idempotencyKey: 'once' }];
        for (const _ of range(2)) {
          const request = { method: 'POST', body: JSON.stringify({ calls }) };
          assert.match(await (await fetch(`${url}/v1/calls`, request)).text(), /"status":200/);
        }
        assert.equal((await client.kv.get('a'))?.value, '1');
      }),
  },
  {
    title:
      'while 1,024 shared reads are running, further reads travel alone and writes use the socket',
    run: () =>
      withGateway(async ({ client, paths, url }) => {
        const slowReads = range(32).map(() => ({
          method: 'GET',
          path: '/v1/kv?prefix=slow&limit=1',
        }));
        // The last call fails at once, and so starts the response.
        const body = JSON.stringify({ calls: [...slowReads, { method: 'GET', path: '/none' }] });
        const request = { method: 'POST', body, headers: { 'content-type': 'application/json' } };
        await Promise.all(range(32).map(() => fetch(`${url}/v1/calls`, request)));
        await incrementTwoKeys(client);
        const keys = await Promise.all([client.kv.get('a'), client.kv.get('b')]);
        assert.deepEqual(
          keys.map(key => key?.value),
          ['1', '2'],
        );
        assert.deepEqual(paths.slice(32), ['/v1/kv', '/v1/kv']);
      }),
  },
];
