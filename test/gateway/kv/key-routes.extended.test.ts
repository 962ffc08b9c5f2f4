import test from 'ava';
import { TestCluster } from '../../fixtures/test-cluster.ts';
import { until } from '../../fixtures/until.ts';

/* Tests the key-value routes against a real one-server cluster. */

type Case = {
  readonly method?: string;
  readonly path: string;
  readonly body?: string;
  readonly headers?: Readonly<Record<string, string>>;
};

const invalidRequests: readonly (readonly [string, Case, number, string, RegExp])[] = [
  ['no such key', { path: '/v1/kv/none' }, 404, 'keyNotFound', /no key \\?"none/],
  ['bad percent-encoding', { path: '/v1/kv/%zz' }, 400, 'badParameter', /percent-encoded/],
  ['a long key', { path: `/v1/kv/${'x'.repeat(1025)}` }, 400, 'badParameter', /1025 bytes/],
  ['a bad consistency', { path: '/v1/kv/a?consistency=x' }, 400, 'badParameter', /consistency/],
  ['no staleness bound', { path: '/v1/kv/a?consistency=bounded' }, 400, 'badParameter', /bound/],
  ['a server for a lease read', { path: '/v1/kv/a?server=n0' }, 400, 'badParameter', /leader/],
  [
    'an unknown server',
    { path: '/v1/kv/a?consistency=local&server=n9' },
    404,
    'unknownServer',
    /n9/,
  ],
  ['a future revision', { path: '/v1/kv/a?revision=999999' }, 400, 'future', /not exist yet/],
  ['an invalid limit', { path: '/v1/kv?limit=0' }, 400, 'badParameter', /limit/],
  ['an invalid cursor', { path: '/v1/kv?cursor=abc' }, 400, 'badParameter', /cursor/],
  ['prefix and range', { path: '/v1/kv?prefix=a&start=b' }, 400, 'badParameter', /prefix/],
  [
    'a negative ttl',
    { method: 'PUT', path: '/v1/kv/a?ttl=-1', body: 'x' },
    400,
    'badParameter',
    /ttl/,
  ],
  [
    'an invalid ETag',
    { method: 'PUT', path: '/v1/kv/a', body: 'x', headers: { 'if-match': 'x' } },
    400,
    'badParameter',
    /If-Match/,
  ],
  [
    'a token without a lock',
    { method: 'PUT', path: '/v1/kv/a', body: 'x', headers: { 'x-fencing-token': '3' } },
    400,
    'badParameter',
    /X-Lock/,
  ],
  [
    'a fencing token for a free lock',
    {
      method: 'PUT',
      path: '/v1/kv/a',
      body: 'x',
      headers: { 'x-lock': 'l', 'x-fencing-token': '3' },
    },
    409,
    'staleToken',
    /not held/,
  ],
  [
    'If-Match on a missing key',
    { method: 'DELETE', path: '/v1/kv/none', headers: { 'if-match': '*' } },
    412,
    'preconditionFailed',
    /does not exist/,
  ],
  [
    'incrementing a string',
    { method: 'POST', path: '/v1/kv/text/incr' },
    409,
    'notANumber',
    /number/,
  ],
  ['POST on a key', { method: 'POST', path: '/v1/kv/a' }, 405, 'methodNotAllowed', /POST/],
  [
    'an array as a transaction',
    { method: 'POST', path: '/v1/txn', body: '[]' },
    422,
    'wrongShape',
    /body/,
  ],
  [
    'an unknown operation',
    { method: 'POST', path: '/v1/txn', body: '{"then":[{"op":"fly"}]}' },
    422,
    'wrongShape',
    /then\.0/,
  ],
  [
    'two values',
    {
      method: 'POST',
      path: '/v1/txn',
      body: '{"then":[{"op":"put","key":"a","value":"x","value_base64":"eA=="}]}',
    },
    422,
    'wrongShape',
    /either/,
  ],
  [
    'incrementing a string in a transaction',
    {
      method: 'POST',
      path: '/v1/txn',
      body: '{"then":[{"op":"put","key":"b","value":"1"},{"op":"incr","key":"text"}]}',
    },
    409,
    'notANumber',
    /operation 1/,
  ],
  [
    'a lock without a holder',
    { method: 'POST', path: '/v1/locks/l/acquire', body: '{"ttl":1}' },
    422,
    'wrongShape',
    /holder/,
  ],
  [
    'releasing a free lock',
    { method: 'POST', path: '/v1/locks/l/release', body: '{"token":1}' },
    409,
    'staleToken',
    /not held/,
  ],
  ['an invalid watch revision', { path: '/v1/watch?from=x' }, 400, 'badParameter', /from/],
  [
    'an invalid Last-Event-ID',
    { path: '/v1/watch', headers: { 'last-event-id': 'x' } },
    400,
    'badParameter',
    /Last-Event-ID/,
  ],
  [
    'a transfer to an unknown server',
    { method: 'POST', path: '/v1/leader/transfer', body: '{"to":"n9"}' },
    404,
    'unknownServer',
    /there is no n9/,
  ],
];

test('invalid key-value requests get a descriptive error and change nothing', async t => {
  const cluster = await TestCluster.start(t, { count: 1 });
  await cluster.send('PUT', '/v1/kv/text', 'abc');
  for (const [label, request, status, code, detail] of invalidRequests) {
    const { method = 'GET', path, body, headers } = request;
    const response = await cluster.send(method, path, body, headers);
    const problem = JSON.parse(response.body);
    t.is(response.status, status, `${label}: ${response.body}`);
    t.is(problem.code, code, label);
    t.regex(problem.detail, detail, label);
    t.true(problem.hint.length > 0, label);
    t.notRegex(response.body, /\bat .*\.[jt]s:\d/, label);
  }
  const { body } = await cluster.send('GET', '/v1/kv');
  t.deepEqual(
    JSON.parse(body).keys.map(({ key }: { key: string }) => key),
    ['text'],
  );
});

test('/v1/kv returns a binary value unchanged with its content type, honours ETag preconditions, and serves the old value by revision', async t => {
  const cluster = await TestCluster.start(t, { count: 1 });
  const bytes = Uint8Array.from({ length: 256 }, (_, byte) => byte);
  const path = '/v1/kv/a%20b/%C3%BC';
  const put = await cluster.send('PUT', path, bytes, { 'content-type': 'image/x' });
  t.is(put.status, 201);
  const response = await fetch(`${cluster.url}${path}`);
  t.deepEqual(new Uint8Array(await response.arrayBuffer()), bytes);
  t.is(response.headers.get('content-type'), 'image/x');
  const etag = response.headers.get('etag') ?? '';
  t.is(etag, put.headers.get('etag') ?? '');
  t.is((await cluster.send('GET', path, undefined, { 'if-none-match': etag })).status, 304);
  t.is((await cluster.send('PUT', path, 'x', { 'if-none-match': '*' })).status, 412);
  const changed = await cluster.send('PUT', path, 'x', { 'if-match': etag });
  t.is(changed.status, 200);
  t.is((await cluster.send('PUT', path, 'y', { 'if-match': etag })).status, 412);
  const historicalRead = await fetch(`${cluster.url}${path}?revision=${etag.slice(1, -1)}`);
  t.deepEqual(new Uint8Array(await historicalRead.arrayBuffer()), bytes);
  const head = await fetch(`${cluster.url}${path}`, { method: 'HEAD' });
  t.is(head.status, 200);
  t.is(head.headers.get('content-length'), '1');
  t.like(JSON.parse((await cluster.send('DELETE', path)).body), { deleted: true, key: 'a b/ü' });
  t.like(JSON.parse((await cluster.send('DELETE', path)).body), { deleted: false });
});

test('a paginated key listing is in byte order, and every page is read at the revision of the first page', async t => {
  const cluster = await TestCluster.start(t, { count: 1 });
  const names = ['a', 'b', 'é', 'z', '𐀀', '￿'];
  for (const name of names.toReversed()) {
    await cluster.send('PUT', `/v1/kv/${encodeURIComponent(name)}`, 'x');
  }
  const listedKeys: string[] = [];
  type Page = {
    readonly keys: readonly { readonly key: string }[];
    readonly cursor: string | null;
  };
  for (let cursor = ''; listedKeys.length < names.length;) {
    const { body } = await cluster.send('GET', `/v1/kv?limit=2&cursor=${cursor}`);
    const page = JSON.parse(body) as Page;
    for (const { key } of page.keys) listedKeys.push(key);
    await cluster.send('PUT', `/v1/kv/later-${listedKeys.length}`, 'x');
    t.is(page.cursor === null, listedKeys.length === names.length);
    cursor = page.cursor ?? '';
  }
  const byBytes = (a: string, b: string): number => Buffer.compare(Buffer.from(a), Buffer.from(b));
  t.deepEqual(listedKeys, names.toSorted(byBytes));
});

test('a key written with PUT ?ttl= reports its remaining lifetime and returns 404 once the TTL has elapsed', async t => {
  const cluster = await TestCluster.start(t, { count: 1 });
  await cluster.send('PUT', '/v1/kv/brief?ttl=2', 'x');
  const { status, headers } = await cluster.send('GET', '/v1/kv/brief');
  t.is(status, 200);
  t.true(Number(headers.get('x-ttl-ms')) <= 2000);
  await until('the key expires', async () => {
    const response = await cluster.send('GET', '/v1/kv/brief');
    return response.status === 404;
  });
});

test('a write with the fencing token of an expired or released lock is rejected', async t => {
  const cluster = await TestCluster.start(t, { count: 1 });
  const lock = (verb: string, body: object) =>
    cluster.send('POST', `/v1/locks/door/${verb}`, JSON.stringify(body));
  const first = JSON.parse((await lock('acquire', { holder: 'x', ttl: 2 })).body);
  t.is((await lock('acquire', { holder: 'y', ttl: 1 })).status, 409);
  const fencedPut = (token: number) =>
    cluster.send('PUT', '/v1/kv/room', 'x', { 'x-lock': 'door', 'x-fencing-token': `${token}` });
  t.true((await fencedPut(first.token)).status < 300);
  const second = await until('the lock expires', async () => {
    const response = await lock('acquire', { holder: 'y', ttl: 10 });
    return response.status === 200 ? JSON.parse(response.body) : undefined;
  });
  t.true(second.token > first.token);
  t.is((await fencedPut(first.token)).status, 409);
  t.true((await fencedPut(second.token)).status < 300);
  t.is((await lock('renew', { token: first.token, ttl: 1 })).status, 409);
  t.is((await lock('renew', { token: second.token, ttl: 1 })).status, 200);
  t.is((await lock('release', { token: second.token })).status, 200);
  t.is((await fencedPut(second.token)).status, 409);
});

test('POST /v1/txn runs only the "then" operations when its comparison holds, and only the "else" operations when it does not', async t => {
  const cluster = await TestCluster.start(t, { count: 1 });
  const transact = async (body: object) =>
    JSON.parse((await cluster.send('POST', '/v1/txn', JSON.stringify(body))).body);
  const job = (name: string) => ({
    compare: [{ key: 'owner', exists: false }],
    // biome-ignore lint/suspicious/noThenProperty: `then` is a field of the transaction API.
    then: [
      { op: 'put', key: 'owner', value: name },
      { op: 'put_all', entries: [{ job: name }] },
    ],
    else: [
      { op: 'get', key: 'owner' },
      { op: 'put_all', entries: [{ late: name }, { late: name }] },
    ],
  });
  t.like(await transact(job('x')), {
    succeeded: true,
    results: [{ op: 'put' }, { first: 1, last: 1 }],
  });
  t.like(await transact(job('y')), {
    succeeded: false,
    results: [{ value: 'x' }, { first: 2, last: 3 }],
  });
  t.deepEqual(
    (await cluster.entries()).map(({ data }) => data),
    [{ job: 'x' }, { late: 'y' }, { late: 'y' }],
  );
});
