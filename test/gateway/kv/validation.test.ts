import test from 'ava';
import { sharedCluster } from '../../fixtures/shared-cluster.ts';

/* Malformed input must get a descriptive error, never be stored and never cause a 500. */

const { request } = sharedCluster(test);

const encodeCursor = (value: unknown): string =>
  Buffer.from(JSON.stringify(value)).toString('base64url');
const transact = (body: object) => request('POST', '/v1/txn', body);

test('GET /v1/kv and GET /v1/leases/:id return 400 for a pagination cursor that is malformed, too long or names a reserved key', async t => {
  await request('PUT', '/v1/kv/cursor', 'x');
  await request('POST', '/v1/locks/cursor/acquire', { holder: 'me', ttl: 60 });
  const { body } = await request('POST', '/v1/leases', { ttlMs: 60_000 });
  const forged = [
    `/v1/kv?cursor=${encodeCursor([1, 'x'.repeat(2000)])}`,
    `/v1/kv?cursor=${encodeCursor([1, '\0lock\0'])}`,
    `/v1/leases/${body['lease']}?cursor=${'A'.repeat(3000)}`,
    `/v1/leases/${body['lease']}?cursor=!!!`,
  ];
  for (const path of forged) {
    t.like((await request('GET', path)).body, { status: 400, code: 'badParameter' }, path);
  }
});

test("a key write is rejected when the value's content type is empty, too long or has characters not allowed in an HTTP header", async t => {
  for (const type of ['a\r\nX-Evil: 1', '語', 'x'.repeat(257), '']) {
    const put = { op: 'put', key: 'typed', value: 'x', type };
    // biome-ignore lint/suspicious/noThenProperty: `then` is a field of the transaction API.
    const { body } = await transact({ then: [put] });
    t.like(body, { status: 422, code: 'wrongShape' }, JSON.stringify(type));
    t.regex(String(body['detail']), /then\.0\.type/);
  }
  t.is((await request('GET', '/v1/kv/typed')).status, 404);
  const long = { 'content-type': `text/${'x'.repeat(300)}` };
  t.like((await request('PUT', '/v1/kv/typed', 'x', long)).body, { status: 415 });
});

test('POST /v1/txn returns 422 when a value to write or compare contains an unpaired UTF-16 surrogate', async t => {
  const malformed = { key: 'half', value: '\ud800' };
  // biome-ignore lint/suspicious/noThenProperty: `then` is a field of the transaction API.
  const put = await transact({ then: [{ op: 'put', ...malformed }] });
  t.like(put.body, { status: 422, code: 'wrongShape' });
  t.regex(String(put.body['detail']), /then\.0\.value.*unpaired surrogate/);
  t.is((await transact({ compare: [malformed] })).status, 422);
});

test('POST /v1/txn returns 422 when the end key of a key range sorts before its start key', async t => {
  const range = { start: 'b', end: 'a' };
  const bodies = [
    { compare: [{ ...range, exists: true }] },
    // biome-ignore lint/suspicious/noThenProperty: `then` is a field of the transaction API.
    { then: [{ op: 'delete', ...range }] },
    // biome-ignore lint/suspicious/noThenProperty: `then` is a field of the transaction API.
    { then: [{ op: 'range', ...range }] },
  ];
  for (const body of bodies) {
    const response = await transact(body);
    t.like(response.body, { status: 422, code: 'wrongShape' });
    t.regex(String(response.body['detail']), /"end".*not greater than "start"/);
  }
});

test('POST /v1/leases/keepalive accepts 1,000 lease IDs of 16 digits each without exceeding its body size limit', async t => {
  const leases = Array.from({ length: 1000 }, (_, index) => Number.MAX_SAFE_INTEGER - index);
  const { status, body } = await request('POST', '/v1/leases/keepalive', { leases });
  t.is(status, 200);
  t.is((body['leases'] as unknown[]).length, 1000);
});

test('the 413 error for an oversized POST /v1/leases body does not suggest raising bodyMaxBytes, which does not apply to that route', async t => {
  const { body } = await request('POST', '/v1/leases', { ttlMs: 1, more: 'x'.repeat(20_000) });
  t.like(body, { status: 413, code: 'tooLarge' });
  t.notRegex(String(body['hint']), /bodyMaxBytes/);
});

test('a HEAD request to a key or lock watch route returns the text/event-stream headers and ends instead of streaming', async t => {
  for (const path of ['/v1/watch?from=1', '/v1/locks/any/watch']) {
    const response = await request('HEAD', path);
    t.is(response.status, 200);
    t.is(response.headers.get('content-type'), 'text/event-stream');
  }
});

test('writing a key with a TTL over 100 years returns 400 with an error that states the maximum TTL', async t => {
  const { body } = await request('PUT', '/v1/kv/long?ttl=99999999999', 'x');
  t.like(body, { status: 400, code: 'badParameter' });
  t.regex(String(body['detail']), /at most 3153600000/);
  t.is((await request('PUT', '/v1/kv/long?ttl=3153600000', 'x')).status, 201);
});
