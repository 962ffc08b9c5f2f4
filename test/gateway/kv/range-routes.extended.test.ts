import test from 'ava';
import { sharedCluster } from '../../fixtures/shared-cluster.ts';

const { request, getCluster } = sharedCluster(test);

type KeyPage = {
  readonly keys: readonly { readonly key: string; readonly value?: string }[];
  readonly count: number;
  readonly more: boolean;
  readonly revision: number;
  readonly oldest_revision: number;
  readonly cursor: string | null;
};
const list = async (query: string): Promise<KeyPage> =>
  (await request('GET', `/v1/kv?${query}`)).body as unknown as KeyPage;
const joinKeys = ({ keys }: KeyPage): string => keys.map(({ key }) => key).join();
const put = async (key: string, value: string): Promise<number> =>
  Number((await request('PUT', `/v1/kv/${key}`, value)).body['revision']);

test('GET /v1/kv can count the keys under a prefix, sort them by key, value, version or revision, and filter them by revision', async t => {
  const revisions: number[] = [];
  for (const [key, value] of ['c1', 'a3', 'd2', 'b4'].map(text => text.split(''))) {
    revisions.push(await put(`s/${key}`, value ?? ''));
  }
  await put('s/a', '0');
  t.like(await list('prefix=s/&count_only=true'), { keys: [], count: 4, more: false });
  t.like(await list('prefix=s/&limit=1'), { count: 4, more: true });
  t.is(joinKeys(await list('prefix=s/&order=descend')), 's/d,s/c,s/b,s/a');
  t.is(joinKeys(await list('prefix=s/&sort=create_revision')), 's/c,s/a,s/d,s/b');
  t.is(joinKeys(await list('prefix=s/&sort=mod_revision')), 's/c,s/d,s/b,s/a');
  t.is(joinKeys(await list('prefix=s/&sort=value&order=descend')), 's/b,s/d,s/c,s/a');
  t.is(joinKeys(await list('prefix=s/&sort=version&order=descend&limit=1')), 's/a');
  const [, , third] = revisions;
  t.is(joinKeys(await list(`prefix=s/&min_mod_revision=${third}`)), 's/a,s/b,s/d');
  t.is(joinKeys(await list(`prefix=s/&max_create_revision=${third}`)), 's/a,s/c,s/d');
  const [first] = (await list('prefix=s/&keys_only=true')).keys;
  t.is(first?.value, undefined);
});

test('deleting a key range returns the number of deleted keys and their previous values', async t => {
  for (const key of ['r/1', 'r/2', 'r/3', 'q', 's']) await put(key, key);
  const { body } = await request('DELETE', '/v1/kv?prefix=r/&prev=true');
  t.is(body['deleted'], 3);
  t.deepEqual(
    (body['prev'] as { value: string }[]).map(({ value }) => value),
    ['r/1', 'r/2', 'r/3'],
  );
  t.like((await request('DELETE', '/v1/kv?start=q&end=r')).body, { deleted: 1 });
  t.is((await request('GET', '/v1/kv/s')).status, 200);
});

test('PUT and DELETE on a key with prev=true return the previous value, or null if the key did not exist', async t => {
  t.is((await request('PUT', '/v1/kv/prev?prev=true', 'x')).body['prev'], null);
  t.like((await request('PUT', '/v1/kv/prev?prev=true', 'y')).body, {
    prev: { value: 'x', version: 1 },
  });
  t.like((await request('DELETE', '/v1/kv/prev?prev=true')).body, {
    prev: { value: 'y', version: 2 },
  });
  t.is((await request('DELETE', '/v1/kv/prev?prev=true')).body['prev'], null);
});

test.serial(
  'reading keys at a revision removed by history compaction returns 410 and states the oldest revision still available',
  async t => {
    const oldRevision = await put('past', '1');
    await put('past/2', '1');
    const { cursor } = await list('prefix=past&limit=1');
    const retainedRevision = await put('past', '2');
    const { body } = await request('POST', '/v1/kv/compact', { revision: retainedRevision });
    t.like(body, { oldest_revision: retainedRevision });
    t.is((await request('GET', `/v1/kv/past?revision=${retainedRevision}`)).body['text'], '2');
    const compacted = await request('GET', `/v1/kv/past?revision=${oldRevision}`);
    t.is(compacted.status, 410);
    t.regex(String(compacted.body['detail']), new RegExp(`the oldest is ${retainedRevision}$`));
    t.is(compacted.body['oldest_revision'], retainedRevision);
    for (const query of [`revision=${oldRevision}`, `prefix=past&cursor=${cursor}`]) {
      const listed = await request('GET', `/v1/kv?${query}`);
      t.like(listed.body, { status: 410, code: 'forgotten', oldest_revision: retainedRevision });
    }
    t.is((await list('')).oldest_revision, retainedRevision);
    const futureCompaction = await request('POST', '/v1/kv/compact', { revision: 999_999 });
    t.like(futureCompaction.body, { status: 400, code: 'futureRevision' });
  },
);

test('the keys written by a transaction share one revision, distinct from the log index', async t => {
  // biome-ignore lint/suspicious/noThenProperty: `then` is a field of the transaction API.
  const twoPuts = { then: ['x', 'y'].map(key => ({ op: 'put', key: `both/${key}`, value: key })) };
  const first = (await request('POST', '/v1/txn', twoPuts)).body;
  t.true(Number(first['revision']) < Number(first['index']));
  const { keys } = await list('prefix=both/');
  t.deepEqual(
    keys.map(item => (item as unknown as { mod_revision: number }).mod_revision),
    [first['revision'], first['revision']],
  );
  // biome-ignore lint/suspicious/noThenProperty: `then` is a field of the transaction API.
  const posted = (await request('POST', '/v1/txn', { then: [{ op: 'put_all', entries: [{}] }] }))
    .body;
  t.is(posted['revision'], null);
});

// Serial, because this test reads all new journal entries and other tests append some too.
test.serial(
  'POST /v1/txn stores the JSON objects of a put_all operation byte for byte, including whitespace and duplicate keys',
  async t => {
    const entryJson = '{"big":12345678901234567890, "x" : 1e400 , "a":1,"a":2,"ü":"\\u00fc"}';
    const body =
      '{"else":[{"op":"put_all","entries":[{"not":1}]}],' +
      `"th\\u0065n" : [ {"op":"get","key":"a]}"}, {"entries":[{}],"op":"put_all","entries":[ ${entryJson} ,{"b":2}] } ,` +
      '{"op":"put_all","entries":[{"c":3}]}]}';
    const before = (await getCluster().entries()).length;
    const response = await getCluster().send('POST', '/v1/txn', body);
    t.is(response.status, 200, response.body);
    const text = await (await fetch(`${getCluster().url}/v1/entries?from=${before + 1}`)).text();
    const written = [...text.matchAll(/"data":(\{.*?\})\}/g)].map(([, data]) => data);
    t.deepEqual(written, [entryJson, '{"b":2}', '{"c":3}']);
  },
);

test('POST /v1/txn accepts a key prefix or range in place of a single key in comparisons, reads and deletes', async t => {
  const transact = async (body: object) => (await request('POST', '/v1/txn', body)).body;
  const prefixRange = { prefix: 't/' };
  const rangeIsEmpty = { ...prefixRange, exists: false };
  const putOperations = ['t/1', 't/2'].map(key => ({ op: 'put', key, value: key }));
  // biome-ignore lint/suspicious/noThenProperty: `then` is a field of the transaction API.
  t.like(await transact({ compare: [rangeIsEmpty], then: putOperations }), { succeeded: true });
  // biome-ignore lint/suspicious/noThenProperty: `then` is a field of the transaction API.
  t.like(await transact({ compare: [rangeIsEmpty], then: putOperations }), { succeeded: false });
  const read = { op: 'range', ...prefixRange, limit: 1, keys_only: true };
  const deleteRange = { op: 'delete', start: 't/', end: 't0', prev: true };
  const done = await transact({
    compare: [{ ...prefixRange, version: 1 }],
    // biome-ignore lint/suspicious/noThenProperty: `then` is a field of the transaction API.
    then: [read, deleteRange, read],
  });
  t.like(done, {
    succeeded: true,
    results: [
      { op: 'range', count: 2, keys: [{ key: 't/1' }] },
      { op: 'delete', deleted: 2, prev: [{ value: 't/1' }, { value: 't/2' }] },
      { op: 'range', count: 0, keys: [] },
    ],
  });
});

test("POST /v1/txn can acquire, renew and release a lock, and rejects the lock's fencing token after the release", async t => {
  const transact = async (body: object) => (await request('POST', '/v1/txn', body)).body;
  const [lock, holder] = ['of-txn', 'me'];
  // biome-ignore lint/suspicious/noThenProperty: `then` is a field of the transaction API.
  const acquired = await transact({ then: [{ op: 'acquire', lock, holder, ttl: 60 }] });
  const [{ token }] = acquired['results'] as [{ token: number }];
  t.like((await request('GET', `/v1/locks/${lock}`)).body, { held: true, holder, token });
  const compare = [{ lock, token }];
  const release = [
    { op: 'renew', lock, token, ttl: 30 },
    { op: 'guard', lock, token },
    { op: 'release', lock, token },
  ];
  // biome-ignore lint/suspicious/noThenProperty: `then` is a field of the transaction API.
  t.like(await transact({ compare, then: release }), { succeeded: true });
  // biome-ignore lint/suspicious/noThenProperty: `then` is a field of the transaction API.
  t.like(await transact({ compare, then: release }), { succeeded: false });
  // biome-ignore lint/suspicious/noThenProperty: `then` is a field of the transaction API.
  const stale = await transact({ then: [{ op: 'put', key: 'x', value: 'x' }, release[1]] });
  t.like(stale, { status: 409, code: 'staleToken' });
  t.regex(String(stale['detail']), /^operation 1 /);
});

test('a key read with consistency=local returns the value just written when minIndex is set to the log index of that write', async t => {
  for (let count = 0; count < 20; count += 1) {
    const put = await request('PUT', '/v1/kv/seen', String(count));
    const index = put.headers.get('x-raft-index');
    const read = await request('GET', `/v1/kv/seen?consistency=local&minIndex=${index}`);
    t.is(read.body['text'], String(count));
    t.true(Number(read.headers.get('x-raft-index')) >= Number(index));
  }
});

test("a key read returns 503 tooStale at every consistency level when minIndex is far beyond the server's applied log index", async t => {
  const put = await request('PUT', '/v1/kv/ahead', 'x');
  const index = Number(put.headers.get('x-raft-index'));
  const levels = ['lease', 'quorum', 'local', 'local&server=n0', 'bounded&maxStalenessMs=60000'];
  for (const level of levels) {
    const path = `/v1/kv/ahead?consistency=${level}&minIndex=${index + 1_000_000}`;
    const { body } = await request('GET', path, undefined, { 'x-deadline-ms': '1500' });
    t.like(body, { status: 503, code: 'tooStale' }, level);
    t.regex(
      String(body['detail']),
      /^this server has applied entries up to \d+, but the read requires 1\d{6}$/,
    );
  }
});
