import { once } from 'node:events';
import { createServer, request as send } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import { gzipSync } from 'node:zlib';
import test, { type ExecutionContext } from 'ava';
import { createApp, createKoaApp, routes } from '../../../src/gateway/app.ts';
import { createRouteMatcher } from '../../../src/gateway/http/fast-path.ts';
import { bodyMaxBytes, InMemoryGateway } from '../in-memory-gateway.ts';

/* The fast path and Koa must respond identically to every request. */

type Headers = Readonly<Record<string, string>>;
type Case = readonly [method: string, path: string, headers?: Headers, body?: string | Buffer];

const json = { 'content-type': 'application/json' };
const csrf = { 'x-gossip-raft': '1' };
const object = '[{"hello":"world"}]';
const job = '{"queue":"mail","type":"welcome","payload":1}';
const key = '/v1/kv/a';

const cases: readonly Case[] = [
  ['POST', '/put_all', json, object],
  ['POST', '/put_all', json, '[{"a":1},]'],
  ['POST', '/put_all', json, '[{"a":1}'],
  ['POST', '/put_all', json, ''],
  ['POST', '/put_all', json, '[]'],
  ['POST', '/put_all', json, '[null]'],
  ['POST', '/put_all', json, Buffer.from([0x5b, 0xff, 0x5d])],
  ['POST', '/put_all', json, 'x'.repeat(bodyMaxBytes + 1)],
  ['POST', '/put_all', csrf, object],
  ['POST', '/put_all', { 'content-type': 'text/plain' }, object],
  ['POST', '/put_all', { ...json, 'content-encoding': 'gzip' }, gzipSync(object)],
  ['POST', '/put_all', { ...json, 'content-encoding': 'gzip' }, object],
  ['POST', '/put_all', { ...json, 'content-encoding': 'br' }, object],
  ['POST', '/put_all', { ...json, 'idempotency-key': 'one' }, object],
  ['POST', '/put_all', { ...json, 'idempotency-key': 'one' }, object],
  ['POST', '/put_all', { ...json, 'idempotency-key': 'one' }, '[{"another":1}]'],
  ['POST', '/put_all', { ...json, 'if-match': '1' }, object],
  ['POST', '/put_all', { ...json, 'x-deadline-ms': 'soon' }, object],
  ['POST', '/put_all', { ...json, host: 'evil.example' }, object],
  ['POST', '/put_all', { ...json, origin: 'http://evil.example' }, object],
  ['POST', '/put_all?fast=1', json, object],
  ['POST', '/put_all/', json, object],
  ['GET', '/put_all'],
  ['GET', '/v1/entries?limit=many'],
  ['POST', '/put_key', json, '{"hello":"world"}'],
  ['POST', '/put_key', json, object],
  ['GET', key],
  ['PUT', key, csrf, 'one'],
  ['PUT', key, { 'content-type': 'text/html' }, '<p>two'],
  ['PUT', `${key}?prev=true&ttl=60`, csrf, 'three'],
  ['PUT', `${key}?ttl=60&ttl=61`, csrf, 'three'],
  ['PUT', `${key}?ttl=never`, csrf, 'three'],
  ['PUT', key, { ...csrf, 'if-match': '1' }, 'four'],
  ['PUT', key, { ...csrf, 'if-none-match': '*' }, 'four'],
  ['PUT', key, { ...csrf, 'x-lock': 'a' }, 'four'],
  ['PUT', `${key}/b%20c%2Fd`, csrf, ''],
  ['PUT', '/v1/kv/%ff', csrf, ''],
  ['PUT', '/v1/kv/', csrf, ''],
  ['GET', key],
  ['GET', `${key}?consistency=quorum`],
  ['GET', `${key}?consistency=whatever`],
  ['GET', `${key}?revision=1`],
  ['GET', key, { 'if-none-match': '"5"' }],
  ['GET', key, { 'if-none-match': '*' }],
  ['GET', `${key}/b%20c%2Fd`],
  ['GET', '/v1/kv/nobody'],
  ['GET', key, { 'content-length': '1' }, 'x'],
  ['HEAD', key],
  ['GET', key, { 'sec-fetch-site': 'cross-site' }],
  ['POST', `${key}/incr`, csrf],
  ['DELETE', key, csrf],
  ['PATCH', key, csrf],
  ['POST', '/v1/txn', json, '{"then":[{"op":"put","key":"a","value":"1"},{"op":"get","key":"a"}]}'],
  ['POST', '/v1/txn', json, '{"then":[{"op":"guard","lock":"a","token":1}]}'],
  ['POST', '/v1/txn', json, '{"than":[]}'],
  ['POST', '/v1/jobs', json, job],
  ['POST', '/v1/jobs', json, `[${job},${job}]`],
  ['POST', '/v1/jobs', json, '{"queue":""}'],
  ['POST', '/v1/jobs', csrf, job],
  ['POST', '/v1/jobs/nowhere', json, job],
];

/** Matches request and batch IDs, which differ between runs. */
const uuid = /[0-9a-f]{8}-[0-9a-f-]{27}/g;

async function collectResponses(t: ExecutionContext, create: typeof createApp): Promise<string[]> {
  const server = createServer(new InMemoryGateway(create).listener).listen(0, '127.0.0.1');
  t.teardown(() => server.close());
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo;
  const responses: string[] = [];
  for (const [method, path, headers = {}, body] of cases) {
    const outgoing = send({ host: '127.0.0.1', port, method, path, headers: { ...headers } });
    outgoing.end(body);
    const [response] = await once(outgoing, 'response');
    const { date: _, ...stableHeaders } = response.headers;
    const content = await text(response);
    const serialized = JSON.stringify([
      response.statusCode,
      Object.entries(stableHeaders).sort(),
      content,
    ]);
    responses.push(serialized.replaceAll(uuid, 'ID').replaceAll(String(port), 'PORT'));
  }
  return responses;
}

test('the gateway returns the same status, headers and body whether a request goes through Koa or the fast path that bypasses it', async t => {
  const [fast, koa] = [
    await collectResponses(t, createApp),
    await collectResponses(t, createKoaApp),
  ];
  for (const [index, [method, path]] of cases.entries()) {
    t.is(fast[index], koa[index], `${method} ${path}`);
  }
});

test('createRouteMatcher matches /put_all and single-key URLs, but not list routes, absolute URLs or URLs with a fragment', t => {
  const find = createRouteMatcher(routes);
  const match = (method: string, url: string) => {
    const { route, captures } = find({ method, url }) ?? {};
    return route && [route.path, ...(captures ?? [])];
  };
  t.deepEqual(match('POST', '/put_all'), ['/put_all']);
  t.deepEqual(match('GET', '/v1/kv/a/b?revision=1'), ['/v1/kv/*key', 'a/b']);
  for (const url of ['/v1/kv/', '/v1/kv', '/v1/kv/a#b', 'http://127.0.0.1/v1/kv/a', '/v1/jobs']) {
    t.is(match('GET', url), undefined, url);
  }
});

test('the gateway routes a request by its path when the request line contains an absolute URL', async t => {
  const app = new InMemoryGateway();
  const put = { method: 'PUT', path: 'http://127.0.0.1:8000/v1/kv/a\\b', body: '1' };
  t.is((await app.request(put)).status, 201);
  t.is((await app.get('/v1/kv/a%5Cb')).status, 200);
  t.is((await app.get('HTTP://127.0.0.1/v1/kv?prefix=a')).status, 200);
});
