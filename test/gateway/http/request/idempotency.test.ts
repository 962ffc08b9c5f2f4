import test from 'ava';
import { sharedCluster } from '../../../fixtures/shared-cluster.ts';

const { request } = sharedCluster(test);

type Case = readonly [what: string, method: string, path: string, body?: object | string];

const writes: readonly Case[] = [
  ['a put', 'PUT', '/v1/kv/once/put', 'x'],
  ['an increment', 'POST', '/v1/kv/once/number/incr?by=5'],
  ['a delete', 'DELETE', '/v1/kv/once/put'],
  ['a delete of a range', 'DELETE', '/v1/kv?prefix=once/range/'],
  ['a compaction', 'POST', '/v1/kv/compact', { revision: 1 }],
  ['a transaction', 'POST', '/v1/txn', transaction([{ op: 'incr', key: 'once/txn' }])],
  ['objects', 'POST', '/put_all', [{ once: 1 }]],
  ['an object', 'POST', '/put_key', { once: 1 }],
  ['a lease', 'POST', '/v1/leases', { ttlMs: 60_000 }],
  ['a lease revocation', 'DELETE', '/v1/leases/9999'],
  ['a lock', 'POST', '/v1/locks/once/acquire', { holder: 'me', ttl: 60 }],
];

function transaction(operations: readonly object[]): object {
  // biome-ignore lint/suspicious/noThenProperty: `then` is a field of the transaction API.
  return { then: operations };
}

test('a write retried with its Idempotency-Key applies once and replays the response', async t => {
  for (const [label, method, path, body] of writes) {
    const headers = { 'idempotency-key': label };
    const first = await request(method, path, body, headers);
    t.true(first.status < 300, `${label}: ${JSON.stringify(first.body)}`);
    t.is(first.headers.get('idempotent-replayed'), null, label);
    t.true(Number(first.headers.get('idempotency-window-seconds')) > 0, label);
    const second = await request(method, path, body, headers);
    t.is(second.status, first.status, label);
    t.deepEqual(second.body, first.body, label);
    t.is(second.headers.get('idempotent-replayed'), 'true', label);
    t.is(second.headers.get('x-raft-index'), first.headers.get('x-raft-index'), label);
  }
  t.is((await request('GET', '/v1/kv/once/number')).body['text'], '5');
  t.is((await request('GET', '/v1/kv/once/txn')).body['text'], '1');
  const leases = (await request('GET', '/v1/leases')).body['leases'] as { private: boolean }[];
  t.is(leases.filter(lease => !lease.private).length, 1);
});

test('reusing an Idempotency-Key for a different request returns 422', async t => {
  const headers = { 'idempotency-key': 'taken' };
  const path = '/v1/kv/other/a?ttl=100';
  t.is((await request('PUT', path, 'x', headers)).status, 201);
  const variants: readonly (readonly [string, string, string, Record<string, string>?])[] = [
    ['PUT', path, 'y'],
    ['PUT', '/v1/kv/other/b?ttl=100', 'x'],
    ['PUT', '/v1/kv/other/a?ttl=200', 'x'],
    ['PUT', '/v1/kv/other/a', 'x'],
    ['PUT', path, 'x', { 'if-match': '*' }],
    ['PUT', path, 'x', { 'content-type': 'text/x' }],
    ['DELETE', '/v1/kv/other/a', ''],
    ['POST', '/v1/kv/other/a/incr', ''],
  ];
  for (const [method, otherPath, body, extraHeaders] of variants) {
    const requestBody = body === '' ? undefined : body;
    const response = await request(method, otherPath, requestBody, { ...headers, ...extraHeaders });
    t.is(response.status, 422, `${method} ${otherPath} ${JSON.stringify(extraHeaders)}`);
    t.like(response.body, { code: 'keyConflict', outcome: 'rejected' });
  }
  const longerDeadline = await request('PUT', path, 'x', { ...headers, 'x-deadline-ms': '9000' });
  t.is(longerDeadline.headers.get('idempotent-replayed'), 'true', 'the deadline may differ');
});

test('retrying a write with the same Idempotency-Key replays its "precondition failed" response', async t => {
  const headers = { 'idempotency-key': 'refused', 'if-match': '"99999"' };
  t.is((await request('PUT', '/v1/kv/refused', 'x', headers)).status, 412);
  await request('PUT', '/v1/kv/refused', 'there');
  const retryResponse = await request('PUT', '/v1/kv/refused', 'x', headers);
  t.is(retryResponse.status, 412);
  t.is(retryResponse.headers.get('idempotent-replayed'), 'true');
});
