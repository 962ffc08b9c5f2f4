import test from 'ava';
import { routes } from '../../src/gateway/app.ts';
import { TestCluster } from '../fixtures/test-cluster.ts';
import { until } from '../fixtures/until.ts';

/* Tests the hints that a client gets when the outcome of a write is unknown. */

const json = { 'content-type': 'application/json' };
const csrf = { 'x-gossip-raft': '1' };

type Case = readonly [
  method: string,
  path: string,
  headers: Readonly<Record<string, string>>,
  body: string | undefined,
  hint: RegExp,
];

const cases: readonly Case[] = [
  ['POST', '/put_all', json, '[{}]', /\/v1\/batches.*Idempotency-Key/],
  ['POST', '/put_key', json, '{}', /\/v1\/batches.*Idempotency-Key/],
  ['PUT', '/v1/kv/a', {}, 'x', /Read the key/],
  ['DELETE', '/v1/kv/a', {}, undefined, /Read the key/],
  ['POST', '/v1/kv/a/incr', csrf, undefined, /Read the key before retrying.*increment twice/],
  ['POST', '/v1/txn', json, '{"then":[{"op":"incr","key":"a"}]}', /before retrying/],
  ['PUT', '/v1/members/n3', json, '{"address":"localhost:1"}', /"changes".*safe to retry/],
  ['POST', '/v1/leader/transfer', json, undefined, /Check the current leader/],
  [
    'POST',
    '/v1/locks/l/acquire',
    json,
    '{"holder":"me","ttl":10}',
    /Idempotency-Key.*a retry returns its token/,
  ],
  ['POST', '/v1/leases/keepalive', json, '{"leases":[1]}', /keep-alive is safe to retry/],
  ['POST', '/v1/leases/1/keepalive', csrf, undefined, /keep-alive is safe to retry/],
  ['POST', '/v1/leases', json, '{"ttlMs":10000}', /expires on its own/],
  ['DELETE', '/v1/leases/7', {}, undefined, /"revoked": false means/],
  ['DELETE', '/v1/kv?prefix=a', {}, undefined, /count_only.*delete them again/],
  ['POST', '/v1/kv/compact', json, '{"revision":1}', /Compaction is safe to retry/],
  ['POST', '/v1/locks/l/release', json, '{"token":1}', /staleToken .* already released/],
];

test('when a write times out and may have committed, the 504 response gives route-specific advice on checking or retrying it', async t => {
  const cluster = await TestCluster.start(t, { count: 1, timing: 'default' });
  for (const [method, path, headers, content, hint] of cases) {
    await until('the gateway is connected', async () => (await cluster.put([{}])).status === 200);
    // The stopped server's socket still accepts the request, but no response comes.
    cluster.signal('n0', 'SIGSTOP');
    const withDeadline = { ...headers, 'x-deadline-ms': '300' };
    const {
      status,
      body,
      headers: responseHeaders,
    } = await cluster.send(method, path, content, withDeadline);
    cluster.signal('n0', 'SIGCONT');
    const problem = JSON.parse(body);
    t.is(status, 504, `${method} ${path}: ${body}`);
    t.regex(responseHeaders.get('content-type') ?? '', /^application\/problem\+json/);
    t.like(problem, { code: 'outcomeUnknown', outcome: 'unknown' });
    t.regex(problem.hint, hint, path);
    if (!hint.source.includes('Idempotency-Key')) t.notRegex(problem.hint, /Idempotency-Key/, path);
  }
});

test('a key increment that timed out with 504 is applied only once when the client retries it with the same Idempotency-Key', async t => {
  const cluster = await TestCluster.start(t, { count: 1, timing: 'default' });
  await until('the gateway is connected', async () => (await cluster.put([{}])).status === 200);
  const headers = { ...csrf, 'idempotency-key': 'one' };
  cluster.signal('n0', 'SIGSTOP');
  const shortDeadline = { ...headers, 'x-deadline-ms': '300' };
  const timedOut = await cluster.send('POST', '/v1/kv/a/incr', undefined, shortDeadline);
  cluster.signal('n0', 'SIGCONT');
  t.is(timedOut.status, 504, timedOut.body);
  t.regex(JSON.parse(timedOut.body).hint, /Retry the same request with the same Idempotency-Key/);
  const retryResponse = await cluster.send('POST', '/v1/kv/a/incr', undefined, headers);
  t.is(JSON.parse(retryResponse.body).value, '1');
  t.is(retryResponse.headers.get('idempotent-replayed'), 'true');
});

/** Reads that use POST because their input can be too long for a URL. */
const readOnlyPostPaths = [
  '/v1/bullmq/events',
  '/v1/bullmq/read',
  '/v1/jobs/held',
  '/v1/machines/:machine/queries/:query',
];

test('every write route, and no read route, defines a retryHint message for clients that cannot tell whether their write committed', t => {
  for (const { method, path, retryHint } of routes) {
    const isRead = method === 'get' || readOnlyPostPaths.includes(path);
    t.is(retryHint !== undefined, !isRead, `${method} ${path}`);
  }
});
