import test from 'ava';
import { sharedCluster } from '../../fixtures/shared-cluster.ts';
import { until } from '../../fixtures/until.ts';

const { request } = sharedCluster(test);

const grantLease = async (ttlMs: number): Promise<number> =>
  Number((await request('POST', '/v1/leases', { ttlMs })).body['lease']);

test('DELETE /v1/leases/:id revokes the lease, deletes the keys attached to it and releases its locks', async t => {
  const lease = await grantLease(60_000);
  const put = await request('PUT', `/v1/kv/hung/a?lease=${lease}`, 'x');
  t.like(put.body, { lease, ttl_ms: null });
  await request('PUT', `/v1/kv/hung/b?lease=${lease}`, 'x');
  const lock = await request('POST', '/v1/locks/hung/acquire', { holder: 'me', lease });
  t.like(lock.body, { lease, ttl_ms: 60_000 });
  const details = await request('GET', `/v1/leases/${lease}`);
  t.like(details.body, { lease, ttl_ms: 60_000, private: false, count: 3, cursor: null });
  t.deepEqual(details.body['keys'], [{ key: 'hung/a' }, { key: 'hung/b' }]);
  t.deepEqual(details.body['locks'], ['hung']);
  t.true(Number(details.body['remaining_ms']) > 50_000);
  const head = await request('GET', '/v1/kv/hung/a');
  t.is(head.headers.get('x-lease'), String(lease));
  t.true(Number(head.headers.get('x-ttl-ms')) > 50_000);
  t.like((await request('DELETE', `/v1/leases/${lease}`)).body, { lease, revoked: true });
  t.is((await request('GET', '/v1/kv/hung/a')).status, 404);
  t.like((await request('GET', '/v1/locks/hung')).body, { held: false });
  t.like((await request('DELETE', `/v1/leases/${lease}`)).body, { revoked: false });
  const revokedLookup = await request('GET', `/v1/leases/${lease}`);
  t.is(revokedLookup.status, 404);
  t.like(revokedLookup.body, { code: 'leaseNotFound' });
});

test('GET /v1/leases/:id lists the keys attached to the lease in pages, following the limit and cursor parameters', async t => {
  const lease = await grantLease(60_000);
  for (let i = 0; i < 5; i += 1) {
    await request('PUT', `/v1/kv/paged/${i}?lease=${lease}`, 'x');
  }
  const listedKeys: unknown[] = [];
  for (let cursor: unknown = ''; cursor !== null;) {
    const { body } = await request('GET', `/v1/leases/${lease}?limit=2&cursor=${cursor}`);
    t.is(body['count'], 5);
    listedKeys.push(...(body['keys'] as unknown[]));
    cursor = body['cursor'];
  }
  t.deepEqual(
    listedKeys,
    [0, 1, 2, 3, 4].map(i => ({ key: `paged/${i}` })),
  );
});

test.serial(
  'after the first renewal of a lease or lock, further renewals write no Raft log entry unless they change the TTL',
  async t => {
    const lease = await grantLease(60_000);
    const hold = { holder: 'me', ttl: 60 };
    const { token } = (await request('POST', '/v1/locks/quiet/acquire', hold)).body;
    const index = async () => (await request('GET', '/v1/kv/none')).headers.get('x-raft-index');
    await request('POST', `/v1/leases/${lease}/keepalive`);
    await request('POST', '/v1/locks/quiet/renew', { token, ttl: 60 });
    const indexBefore = await index();
    for (let count = 0; count < 10; count += 1) {
      t.is((await request('POST', `/v1/leases/${lease}/keepalive`)).status, 200);
      const renewed = await request('POST', '/v1/locks/quiet/renew', { token, ttl: 60 });
      t.like(renewed.body, { lock: 'quiet', token, ttl_ms: 60_000 });
    }
    t.is(await index(), indexBefore);
    const longerRenewal = await request('POST', '/v1/locks/quiet/renew', { token, ttl: 90 });
    t.like(longerRenewal.body, { token, ttl_ms: 90_000 }, 'a renewal can change the TTL');
    t.true(Number(await index()) > Number(indexBefore));
    await request('POST', '/v1/locks/quiet/release', { token });
    const lateRenewal = await request('POST', '/v1/locks/quiet/renew', { token, ttl: 90 });
    t.like(lateRenewal.body, { code: 'staleToken' });
  },
);

test('POST /v1/leases/keepalive renews every lease it lists and reports an unknown lease ID as not alive', async t => {
  const renewedLease = await grantLease(1000);
  const abandonedLease = await grantLease(1000);
  const otherLease = await grantLease(60_000);
  await until('the lease that is not renewed expires', async () => {
    const { body } = await request('POST', '/v1/leases/keepalive', {
      leases: [renewedLease, otherLease, 999_999],
    });
    t.like(body, {
      leases: [
        { lease: renewedLease, alive: true, ttl_ms: 1000 },
        { lease: otherLease, alive: true, ttl_ms: 60_000 },
        { lease: 999_999, alive: false, ttl_ms: 0 },
      ],
    });
    return (await request('GET', `/v1/leases/${abandonedLease}`)).status === 404;
  });
  t.like((await request('POST', `/v1/leases/${renewedLease}/keepalive`)).body, {
    lease: renewedLease,
    ttl_ms: 1000,
  });
  t.is((await request('POST', `/v1/leases/${abandonedLease}/keepalive`)).status, 404);
});

test('writing a key with a TTL creates a lease for that key alone, and renewing the lease keeps the key without rewriting it', async t => {
  const put = await request('PUT', '/v1/kv/brief?ttl=1.5', 'x');
  const lease = Number(put.body['lease']);
  const { body } = await request('GET', `/v1/leases/${lease}`);
  t.like(body, { private: true, ttl_ms: 1500, keys: [{ key: 'brief' }] });
  const refused = await request('PUT', `/v1/kv/other?lease=${lease}`, 'x');
  t.is(refused.status, 409);
  t.like(refused.body, { code: 'leaseIsPrivate' });
  const startedAt = Date.now();
  while (Date.now() - startedAt < 3000) {
    t.is((await request('POST', `/v1/leases/${lease}/keepalive`)).status, 200);
    await new Promise(resolve => setTimeout(resolve, 100));
  }
  const stored = await request('GET', '/v1/kv/brief');
  t.is(stored.headers.get('x-version'), '1');
  await until('the key expires', async () => (await request('GET', '/v1/kv/brief')).status === 404);
});

test('leases are listed in ID order, beginning at the ID in the "start" parameter', async t => {
  const first = await grantLease(60_000);
  const second = await grantLease(60_000);
  const { body } = await request('GET', `/v1/leases?start=${first}&limit=1`);
  t.like(body, { leases: [{ lease: first }] });
  t.true(Number(body['next']) > first && Number(body['next']) <= second);
});

test('POST /v1/txn can grant and revoke a lease, and can make a write conditional on the lease still existing', async t => {
  const transact = async (body: object) => (await request('POST', '/v1/txn', body)).body;
  // biome-ignore lint/suspicious/noThenProperty: `then` is a field of the transaction API.
  const grant = await transact({ then: [{ op: 'grant', ttlMs: 60_000 }] });
  const [{ lease }] = grant['results'] as [{ lease: number }];
  const put = { op: 'put', key: 'of/txn', value: 'x', lease };
  const alive = { compare: [{ lease, alive: true }] };
  // biome-ignore lint/suspicious/noThenProperty: `then` is a field of the transaction API.
  t.like(await transact({ ...alive, then: [put] }), { succeeded: true, results: [{ lease }] });
  // biome-ignore lint/suspicious/noThenProperty: `then` is a field of the transaction API.
  const attached = await transact({ compare: [{ key: 'of/txn', lease }], then: [] });
  t.like(attached, { succeeded: true });
  // biome-ignore lint/suspicious/noThenProperty: `then` is a field of the transaction API.
  const revoked = await transact({ then: [{ op: 'revoke', leases: [lease] }] });
  t.like(revoked, { results: [{ op: 'revoke', ended: 1 }] });
  // biome-ignore lint/suspicious/noThenProperty: `then` is a field of the transaction API.
  t.like(await transact({ ...alive, then: [put] }), { succeeded: false });
  t.is((await request('GET', '/v1/kv/of/txn')).status, 404);
});
