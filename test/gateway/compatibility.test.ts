import { once } from 'node:events';
import { type IncomingMessage, request } from 'node:http';
import { text } from 'node:stream/consumers';
import test from 'ava';
import { z } from 'zod';
import { routes } from '../../src/gateway/app.ts';
import { EventReader } from '../fixtures/event-reader.ts';
import { sharedCluster } from '../fixtures/shared-cluster.ts';
import { until } from '../fixtures/until.ts';

/* Checks that requests written for release 0.1.0 still work, apart from the documented changes. */

const { getCluster } = sharedCluster(test);
/** The content type of `curl -d`. */
const form = { 'content-type': 'application/x-www-form-urlencoded' };

/** Sends a request without the default headers that `fetch` and the fixtures add. */
async function send(method: string, path: string, content = '', extraHeaders = {}) {
  const headers = { 'content-length': Buffer.byteLength(content), ...extraHeaders };
  const outgoing = request(`${getCluster().url}${path}`, { method, headers }).end(content);
  const [response] = (await once(outgoing, 'response')) as [IncomingMessage];
  const raw = await text(response);
  const body = response.headers['content-type']?.includes('json') ? JSON.parse(raw) : raw;
  return { status: response.statusCode ?? 0, body, headers: response.headers };
}

test('every boolean HTTP query parameter and header accepts 1 for true and 0 for false', async t => {
  const booleans = routes
    .flatMap(({ query, headers }) => Object.entries({ ...query.shape, ...headers.shape }))
    .filter(([, schema]) => z.safeParse(schema, 'true').data === true);
  t.true(booleans.some(([name]) => name === 'X-No-Forward'));
  for (const [name, schema] of booleans) {
    t.deepEqual([z.parse(schema, '1'), z.parse(schema, '0')], [true, false], name);
  }
  await send('PUT', '/v1/kv/flag', 'stored');
  const list = async (flag: number) =>
    JSON.stringify((await send('GET', `/v1/kv?prefix=flag&keys_only=${flag}`)).body);
  t.regex(await list(0), /stored/);
  t.regex(await list(1), /"key":"flag"/);
  t.notRegex(await list(1), /stored/);
});

test('writes from outside a browser succeed with any content type or none', async t => {
  for (const [round, headers] of [{}, form, { 'content-type': 'text/plain' }].entries()) {
    for (const [path, content] of [
      ['/put_all', '[{"a":1}]'],
      ['/put_key', '{"a":1}'],
      ['/submit', '{"id":1,"command":"SET x 1"}'],
      ['/v1/txn', '{"then":[{"op":"get","key":"a"}]}'],
      ['/v1/jobs', '{"payload":1}'],
      [`/v1/locks/l${round}/acquire`, '{"holder":"me","ttl":60}'],
      ['/v1/kv/n/incr', ''],
    ] as const) {
      const { status, body } = await send('POST', path, content, headers);
      t.true(status === 200 || status === 201, `${path}: ${JSON.stringify(body)}`);
    }
  }
});

test('non-browser clients can call every route without a CSRF header or a content type', async t => {
  for (const { method, path } of routes.filter(route => route.method !== 'get')) {
    // The body is invalid, so that members and leadership stay as they are.
    const { status } = await send(method, path.replaceAll(/[:*]\w+/g, '7'), '[', form);
    t.false([403, 415, 500].includes(status), `${method} ${path}: ${status}`);
  }
});

test('a route that takes no request body accepts an empty JSON object and rejects any other body with 400', async t => {
  for (const content of ['{}', ' { }\n']) {
    t.is((await send('POST', '/v1/kv/empty/incr', content, form)).status, 200);
  }
  for (const content of ['{"by":2}', '[]', '{}{}', 'x'.repeat(20_000)]) {
    const { body } = await send('POST', '/v1/kv/empty/incr', content, form);
    t.like(body, { status: 400, code: 'badBody' });
  }
  t.is(String((await send('GET', '/v1/kv/empty', '{}')).body), '2');
  t.is((await send('DELETE', '/v1/kv/empty', '{}')).status, 200);
});

test('on loopback, only the health probes accept a Host header that is not on the allow-list', async t => {
  const headers = { host: 'raft.internal' };
  for (const path of ['/livez', '/readyz']) {
    t.is((await send('GET', path, '', headers)).status, 200, path);
  }
  for (const path of ['/v1/kv/a', '/v1/cluster', '/metrics']) {
    const { body } = await send('GET', path, '', headers);
    t.like(body, { status: 403, code: 'foreignHost' });
    t.regex(body.detail, /raft\.internal.*allowedHosts/);
  }
});

test('invalid key reads and writes, unknown server or batch IDs and cross-origin requests each return a fixed HTTP status and error code', async t => {
  for (const [method, path, content, status, code] of [
    ['GET', '/v1/kv/a?_=1', '', 400, 'badParameter'],
    ['GET', '/v1/kv/a?revision=0', '', 400, 'badParameter'],
    ['GET', '/v1/kv?start=b&end=b', '', 400, 'badParameter'],
    ['PUT', '/v1/kv/%00a', '1', 400, 'badParameter'],
    ['GET', '/v1/batches/00000000-0000-4000-8000-000000000000', '', 404, 'batchNotFound'],
    ['POST', '/v1/leader/transfer', '{"to":"n9"}', 404, 'unknownServer'],
    ['POST', '/v1/leader/transfer', '', 409, 'cannotTransfer'],
    ['DELETE', '/v1/members/n9', '', 404, 'unknownServer'],
  ] as const) {
    t.like(await send(method, path, content), { status, body: { code } }, path);
  }
  const { body } = await send('GET', '/v1/kv/a', '', { origin: 'http://localhost:3000' });
  t.like(body, { status: 403, code: 'foreignOrigin' });
});

test('POST /v1/txn returns a null revision when the transaction only appends journal entries and changes no key', async t => {
  const reply = await send('POST', '/v1/txn', '{"then":[{"op":"put_all","entries":[{}]}]}');
  t.like(reply, { status: 200, body: { revision: null } });
});

test.serial(
  'a key read or watch fails with the error code "future" when given the log index from X-Raft-Index as its revision',
  async t => {
    const index = (await send('PUT', '/v1/kv/index', '1')).headers['x-raft-index'];
    t.like((await send('GET', `/v1/kv/index?revision=${index}`)).body, { code: 'future' });
    const watch = new EventReader(`${getCluster().url}/v1/watch?key=index&after=${index}`);
    t.teardown(() => watch.close());
    t.like(await until('the watch ends', () => watch.ofType('end')[0]), {
      data: { code: 'future' },
    });
  },
);
