import test, { type ExecutionContext } from 'ava';
import { EventReader } from '../../fixtures/event-reader.ts';
import { sharedCluster } from '../../fixtures/shared-cluster.ts';
import { until } from '../../fixtures/until.ts';

const { request, getCluster } = sharedCluster(test);

function watch(t: ExecutionContext, query: string, headers?: Record<string, string>): EventReader {
  const reader = new EventReader(`${getCluster().url}/v1/watch?${query}`, headers);
  t.teardown(() => reader.close());
  return reader;
}

/** Makes four changes under a prefix and returns their revisions. */
async function makeChanges(prefix: string): Promise<number[]> {
  const responses = [
    await request('PUT', `/v1/kv/${prefix}a`, '1'),
    await request('PUT', `/v1/kv/${prefix}b`, '2'),
    await request('PUT', `/v1/kv/${prefix}a`, '3'),
    await request('DELETE', `/v1/kv/${prefix}a`),
  ];
  return responses.map(({ body }) => Number(body['revision']));
}

const formatEvents = (reader: EventReader): string =>
  reader.events
    .filter(({ event }) => event === 'put' || event === 'delete')
    .map(({ event, data }) => `${event} ${data['key']} ${data['value'] ?? ''}`.trim())
    .join(', ');

test('a watch can start at a past revision set by the "after" or "from" parameter or the Last-Event-ID header', async t => {
  const [first = 0, second = 0] = await makeChanges('any/');
  const readers = [
    watch(t, `prefix=any/&after=${first}`),
    watch(t, `prefix=any/&from=${second}`),
    watch(t, 'prefix=any/', { 'last-event-id': String(first) }),
    watch(t, 'prefix=any/&after=999999', { 'last-event-id': String(first) }),
  ];
  for (const reader of readers) {
    await until('all events arrive', () => reader.ofType('delete').length > 0);
    t.is(formatEvents(reader), 'put any/b 2, put any/a 3, delete any/a');
  }
});

test('GET /v1/watch sends only the changes that match the requested event type, key, key prefix or key range', async t => {
  const [first = 0] = await makeChanges('one/');
  const after = `after=${first - 1}`;
  const cases: readonly (readonly [string, string])[] = [
    ['prefix=one/&filter=put', 'put one/a 1, put one/b 2, put one/a 3'],
    ['prefix=one/&filter=delete', 'delete one/a'],
    ['key=one/b', 'put one/b 2'],
    ['start=one/b&end=one/c', 'put one/b 2'],
    ['start=one/a&end=one/b', 'put one/a 1, put one/a 3, delete one/a'],
  ];
  for (const [query, expected] of cases) {
    const reader = watch(t, `${query}&${after}`);
    await until(query, () => formatEvents(reader).length >= expected.length);
    t.is(formatEvents(reader), expected);
  }
});

test("GET /v1/watch with prev=true includes the key's previous value in each put and delete event", async t => {
  const [first = 0] = await makeChanges('before/');
  const reader = watch(t, `prefix=before/&prev=true&after=${first - 1}`);
  await until('all events arrive', () => reader.ofType('delete').length > 0);
  const previousValues = reader.events
    .filter(({ data }) => data['key'] === 'before/a')
    .map(({ data }) => (data['prev'] as { value: string } | null)?.value ?? null);
  t.deepEqual(previousValues, [null, '1', '3']);
});

test('GET /v1/watch with progress=true periodically reports the current revision while no watched key changes', async t => {
  await makeChanges('quiet/');
  const [first = 0] = await makeChanges('else/');
  const reader = watch(t, `prefix=quiet/&progress=true&after=${first - 1}`);
  const progressEvents = () => reader.ofType('progress').filter(({ id }) => id >= first);
  await until('a second progress event arrives', () => progressEvents().length > 1, 25_000);
  t.is(reader.ofType('put').length, 0);
});

test.serial(
  'a watch from a compacted revision ends with an error that states the oldest available revision',
  async t => {
    const [first = 0, , , last = 0] = await makeChanges('old/');
    await request('POST', '/v1/kv/compact', { revision: last });
    const reader = watch(t, `prefix=old/&after=${first}`);
    await until('the watch ends', () => reader.ofType('end').length > 0);
    const [end] = reader.ofType('end');
    t.is(end?.data['code'], 'forgotten');
    t.regex(String(end?.data['detail']), new RegExp(`after revision ${last} are available$`));
    t.is(end?.data['oldest_revision'], last);
    const resumedReader = watch(t, `prefix=old/&after=${end?.data['oldest_revision']}`);
    await request('PUT', '/v1/kv/old/new', 'x');
    await until('the new watch receives the put', () => resumedReader.ofType('put').length > 0);
  },
);

test('GET /v1/locks/:name/watch sends the current state of the lock, then an event for each new holder', async t => {
  const url = `${getCluster().url}/v1/locks/office/watch`;
  const reader = new EventReader(url);
  t.teardown(() => reader.close());
  await until('the lock is reported free', () => reader.ofType('free').length > 0);
  const campaign = (holder: string) =>
    request('POST', '/v1/locks/office/acquire', { holder, ttl: 60, waitMs: 20_000 });
  const first = (await campaign('x')).body;
  await until('x holds the lock', () => reader.ofType('held').length > 0);
  const second = campaign('y');
  await until('y waits', async () => {
    const { body } = await request('GET', '/v1/locks/office');
    return (body['waiters'] as { holder: string }[])[0]?.holder === 'y';
  });
  await request('POST', '/v1/locks/office/release', { token: first['token'] });
  t.true(Number((await second).body['token']) > Number(first['token']));
  await until('y holds the lock', () => reader.ofType('held').length > 1);
  t.deepEqual(
    reader.ofType('held').map(({ data }) => [data['holder'], data['token']]),
    [
      ['x', first['token']],
      ['y', (await second).body['token']],
    ],
  );
  const lateReader = new EventReader(url);
  t.teardown(() => lateReader.close());
  await until(
    'a new watch reports the holder',
    () => lateReader.ofType('held')[0]?.data['holder'] === 'y',
  );
});

test('GET /v1/entries/tail starts at "from" or after Last-Event-ID, and preserves integers above 2^53', async t => {
  const url = `${getCluster().url}/v1/entries/tail`;
  await getCluster().put('[{"n":1},{"n":2},{"n":12345678901234567890}]');
  const readers = [
    new EventReader(`${url}?from=2`),
    new EventReader(`${url}?from=1`, { 'last-event-id': '1' }),
  ];
  for (const reader of readers) {
    t.teardown(() => reader.close());
    await until('both entries', () => reader.ofType('entry').length >= 2);
    t.like(reader.ofType('entry'), [{ id: 2, data: { seq: 2, data: { n: 2 } } }, { id: 3 }]);
  }
  let text = '';
  for await (const chunk of (await fetch(`${url}?from=3`)).body ?? []) {
    text += Buffer.from(chunk).toString();
    if (text.includes('}}\n\n')) break;
  }
  t.true(text.includes('{"n":12345678901234567890}'), text);
  t.regex(await (await fetch(`${url}?from=9`)).text(), /event:end\ndata:\{"code":"future"/);
  t.is((await request('GET', '/v1/entries/tail?from=0')).status, 400);
});
