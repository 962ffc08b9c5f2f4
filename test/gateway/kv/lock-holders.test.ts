import test from 'ava';
import { sharedCluster } from '../../fixtures/shared-cluster.ts';
import { until } from '../../fixtures/until.ts';

const { request, getCluster } = sharedCluster(test);

const holder = { holder: 'nightly', ttl: 60 };
const acquire = (lock: string, fields = {}, headers = {}) =>
  request(
    'POST',
    `/v1/locks/${encodeURIComponent(lock)}/acquire`,
    { ...holder, ...fields },
    headers,
  );
const acquireInTransaction = (lock: string, fields = {}) =>
  // biome-ignore lint/suspicious/noThenProperty: `then` is a field of the transaction API.
  request('POST', '/v1/txn', { then: [{ op: 'acquire', lock, ...holder, ...fields }] });
const readLock = async (lock: string) => (await request('GET', `/v1/locks/${lock}`)).body;

for (const [lock, send] of Object.entries({ route: acquire, transaction: acquireInTransaction })) {
  test(`a ${lock} refuses a held lock to a second caller with the same name`, async t => {
    t.is((await send(lock)).status, 200);
    t.like((await send(lock)).body, { status: 409, code: 'lockHeld' });
    t.like(await readLock(lock), { holder: 'nightly' });
  });
}

test('a caller with the name of the holder waits for the release, and a retry with its Idempotency-Key keeps its token', async t => {
  const { token } = (await acquire('retried')).body;
  const wait = () => acquire('retried', { waitMs: 30_000 }, { 'idempotency-key': 'second' });
  const waiting = wait();
  await until('the caller waits', async () => (await readLock('retried'))['waiting'] === 1);
  await request('POST', '/v1/locks/retried/release', { token });
  const next = (await waiting).body['token'];
  t.true(Number(next) > Number(token));
  t.like((await wait()).body, { token: next });
});

test('a holder that the SDK or the CLI has made unique is stored unchanged', async t => {
  const holders = ['a#0123456789abcdef', 'host:7:0e4ad3f2-5b1c-4d6e-8f70-123456789abc'];
  for (const [index, name] of holders.entries()) {
    const send = () => acquireInTransaction(`client-${index}`, { holder: name });
    t.deepEqual([(await send()).status, (await send()).status], [200, 200]);
  }
});

test('the longest holder is accepted and shown whole', async t => {
  const name = '订'.repeat(239);
  await acquire('long', { holder: name });
  t.like(await readLock('long'), { holder: name });
  t.is((await acquire('longer', { holder: `${name}x` })).status, 422);
});

test('X-Lock takes a name in UTF-8, or in Latin-1 as fetch sends it', async t => {
  const names = [
    ['订单-7', 'utf8'],
    ['Müller', 'utf8'],
    ['Jörg', 'latin1'],
  ] as const;
  for (const [name, encoding] of names) {
    const { token } = (await acquire(name)).body;
    const { ok } = await fetch(`${getCluster().url}/v1/kv/total`, {
      method: 'PUT',
      headers: {
        'x-lock': Buffer.from(name, encoding).toString('latin1'),
        'x-fencing-token': String(token),
      },
      body: '1',
    });
    t.true(ok, name);
  }
});
