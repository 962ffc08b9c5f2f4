import assert from 'node:assert/strict';
import { once } from 'node:events';
import type { RequestListener } from 'node:http';
import type { AddressInfo } from 'node:net';
import { createApp } from '../../../src/gateway/app.ts';
import { createHttpServer } from '../../../src/gateway/http/server.ts';
import type { Client } from '../../../src/sdk/client/client.ts';
import { createClient } from '../../../src/sdk/client/create-client.ts';
import type { Case } from '../../fixtures/cases.ts';
import { InMemoryGateway } from '../../gateway/in-memory-gateway.ts';
import { range } from './streams.ts';

type Setup = {
  readonly client: Client;
  readonly url: string;
  /** The names of the queries that the gateway has sent to the cluster. */
  readonly queries: string[];
  /** The paths of the requests after the one with which the gateway has offered to share. */
  readonly paths: readonly string[];
};
/** Returns true if it has answered the request in place of the gateway. */
type Proxy = (...exchange: Parameters<RequestListener>) => unknown;

/** Runs a client against a real gateway, which never answers a write or read of the key `slow`. */
async function withGateway(run: (setup: Setup) => Promise<void>, proxy?: Proxy): Promise<void> {
  const end = new AbortController();
  const ended = once(end.signal, 'abort');
  const queries: string[] = [];
  const gateway = new InMemoryGateway(context => {
    const { transact } = context.client;
    context.client.transact = (transaction, options) =>
      JSON.stringify(transaction).includes('"slow"')
        ? new Promise(() => undefined)
        : transact(transaction, options);
    const { query } = context.client;
    context.client.query = (name, fields, ...options) => {
      queries.push(name);
      return JSON.stringify(fields).includes('"slow"')
        ? ended.then(() => query(name, fields, ...options))
        : query(name, fields, ...options);
    };
    return createApp(context);
  });
  const paths: string[] = [];
  const server = createHttpServer((request, response) => {
    paths.push(request.url?.split('?')[0] ?? '');
    if (!proxy?.(request, response)) gateway.listener(request, response);
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const client = createClient({ endpoints: [url] });
  try {
    await client.kv.get('a');
    paths.length = 0;
    await run({ client, paths, url, queries });
    assert.deepEqual(gateway.errors, []);
  } finally {
    end.abort();
    await client.close();
    server.close().closeAllConnections();
  }
}

const incrementTwoKeys = ({ kv }: Client, options = {}) =>
  Promise.all([kv.increment('a', 1, options), kv.increment('b', 2, options)]);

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
    title: 'concurrent calls share a request and keep their own outcomes, and a lone call does not',
    run: () =>
      withGateway(async ({ client: { kv }, paths }) => {
        await kv.put('text', 'é\n"😀');
        const [text, missing] = await Promise.all([kv.get('text'), kv.get('missing')]);
        assert.deepEqual([text?.value, missing], ['é\n"😀', undefined]);
        const failure = assert.rejects(kv.increment('text'), { code: 'notANumber' });
        assert.deepEqual(
          await Promise.all(range(20).map(by => kv.increment(`k${by}`, by))),
          range(20),
        );
        await failure;
        assert.deepEqual(paths, ['/v1/txn', '/v1/calls', '/v1/calls']);
      }),
  },
  {
    title:
      'while 1,024 shared reads are running, further reads travel alone and writes still share',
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
        assert.deepEqual(paths.slice(32), ['/v1/calls', '/v1/calls', '/v1/kv', '/v1/kv']);
      }),
  },
  {
    title: 'a slow call in a shared request delays no other, and has its own signal and time limit',
    run: () =>
      withGateway(async ({ client, paths }) => {
        const controller = new AbortController();
        const aborted = client.kv.put('slow', '', { signal: controller.signal });
        const timedOut = assert.rejects(client.kv.put('slow', '', { timeoutMs: 100 }), {
          code: 'outcomeUnknown',
        });
        assert.deepEqual(await incrementTwoKeys(client), [1, 2]);
        await timedOut;
        controller.abort();
        await assert.rejects(aborted, { code: 'outcomeUnknown', message: /aborted/ });
        assert.deepEqual(paths, ['/v1/calls']);
      }),
  },
  {
    title:
      'large writes and the large responses of reads travel alone, and full requests are split',
    run: () =>
      withGateway(async ({ client: { kv }, paths }) => {
        const large = 'x'.repeat(40_000);
        await Promise.all([kv.put('a', large), kv.put('b', 'small')]);
        const items = await Promise.all([kv.get('a'), kv.get('b')]);
        assert.deepEqual(
          items.map(item => item?.value),
          [large, 'small'],
        );
        assert.deepEqual(paths, ['/v1/txn', '/v1/txn', '/v1/calls', '/v1/kv']);
        await Promise.all(range(16).map(() => kv.put('a', '€'.repeat(8000))));
        await Promise.all(range(128).map(() => kv.put('a', '')));
        assert.deepEqual(new Set(paths.slice(4)), new Set(['/v1/calls']));
      }),
  },
  {
    title: 'calls whose shared response is lost are retried alone, and take effect once',
    run: () =>
      withGateway(
        async ({ client, paths }) => {
          assert.deepEqual(await incrementTwoKeys(client), [1, 2]);
          assert.deepEqual(paths, ['/v1/calls', '/v1/txn', '/v1/txn']);
        },
        ({ url }, response) => {
          if (url === '/v1/calls') response.flushHeaders = () => void response.destroy();
        },
      ),
  },
  {
    title: 'calls travel alone after a proxy has refused a shared request',
    run: () =>
      withGateway(
        async ({ client, paths }) => {
          await incrementTwoKeys(client);
          assert.deepEqual(await incrementTwoKeys(client), [2, 4]);
          assert.equal(paths.lastIndexOf('/v1/calls'), 0);
        },
        ({ url }, response) => url === '/v1/calls' && response.writeHead(404).end(),
      ),
  },
  {
    title:
      'writes have an unknown outcome if a proxy fails their shared request and refuses their retries',
    run: () =>
      withGateway(
        ({ client }) =>
          assert.rejects(incrementTwoKeys(client, { timeoutMs: 1000 }), { outcome: 'unknown' }),
        ({ method, url }, response) =>
          method === 'POST' && response.writeHead(url === '/v1/calls' ? 502 : 403).end(),
      ),
  },
];
