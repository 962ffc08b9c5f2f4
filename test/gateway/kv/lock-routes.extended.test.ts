import test from 'ava';
import { sharedCluster } from '../../fixtures/shared-cluster.ts';
import { until } from '../../fixtures/until.ts';

/* Tests the wait queues of locks over HTTP. */

const { request: ask, getCluster } = sharedCluster(test);

type AcquireResult = { readonly token: number; readonly code?: string };
const acquire = async (lock: string, body: object): Promise<AcquireResult> =>
  (await ask('POST', `/v1/locks/${lock}/acquire`, { ttl: 60, ...body }))
    .body as unknown as AcquireResult;
const release = (lock: string, { token }: AcquireResult) =>
  ask('POST', `/v1/locks/${lock}/release`, { token });
const listWaiters = async (lock: string): Promise<string[]> => {
  const { body } = await ask('GET', `/v1/locks/${lock}`);
  return (body['waiters'] as { holder: string }[]).map(({ holder }) => holder);
};
const waitUntilQueued = (lock: string, holder: string) =>
  until(`${holder} waits`, async () => (await listWaiters(lock)).includes(holder));

test('clients waiting for a lock acquire it in arrival order, each with a higher fencing token than the previous holder', async t => {
  const first = await acquire('line', { holder: 'a' });
  const order: string[] = [];
  const tokens: number[] = [first.token];
  const acquireAndRelease = async (holder: string): Promise<void> => {
    const heldLock = await acquire('line', { holder, waitMs: 30_000 });
    order.push(holder);
    tokens.push(heldLock.token);
    await release('line', heldLock);
  };
  const attempts: Promise<void>[] = [];
  for (const holder of ['b', 'c', 'd']) {
    attempts.push(acquireAndRelease(holder));
    await waitUntilQueued('line', holder);
  }
  t.deepEqual(await listWaiters('line'), ['b', 'c', 'd']);
  await release('line', first);
  await Promise.all(attempts);
  t.deepEqual(order, ['b', 'c', 'd']);
  t.deepEqual(
    tokens,
    tokens.toSorted((a, b) => a - b),
  );
  t.is(new Set(tokens).size, tokens.length);
});

test('a lock acquire request returns 409 and leaves the wait queue when the lock is still held after waitMs', async t => {
  const heldLock = await acquire('late', { holder: 'a' });
  const timedOutResponse = await ask('POST', '/v1/locks/late/acquire', {
    holder: 'b',
    ttl: 1,
    waitMs: 2500,
  });
  t.is(timedOutResponse.status, 409);
  t.like(timedOutResponse.body, { code: 'lockHeld' });
  t.regex(String(timedOutResponse.body['detail']), /within 2500 ms/);
  t.deepEqual(await listWaiters('late'), []);
  await release('late', heldLock);
  t.like((await ask('GET', '/v1/locks/late')).body, { held: false });
});

test('a client waiting for a lock stays in the wait queue even when the wait lasts longer than the lock TTL it requested', async t => {
  const heldLock = await acquire('patient', { holder: 'a' });
  const pendingAcquire = acquire('patient', { holder: 'b', ttl: 1.5, waitMs: 30_000 });
  await waitUntilQueued('patient', 'b');
  const startedAt = Date.now();
  while (Date.now() - startedAt < 4500) {
    t.deepEqual(await listWaiters('patient'), ['b']);
    await new Promise(resolve => setTimeout(resolve, 50));
  }
  await release('patient', heldLock);
  t.true((await pendingAcquire).token > heldLock.token);
});

test('a client that disconnects while waiting for a lock is removed from the wait queue, so the next client gets the lock', async t => {
  const heldLock = await acquire('hung-up', { holder: 'a' });
  const controller = new AbortController();
  const pendingRequest = fetch(`${getCluster().url}/v1/locks/hung-up/acquire`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ holder: 'b', ttl: 60, waitMs: 60_000 }),
    signal: controller.signal,
  });
  await waitUntilQueued('hung-up', 'b');
  const next = acquire('hung-up', { holder: 'c', waitMs: 30_000 });
  await waitUntilQueued('hung-up', 'c');
  controller.abort();
  t.is(await pendingRequest.catch(() => 'gone'), 'gone');
  await until('b has left', async () => !(await listWaiters('hung-up')).includes('b'));
  await release('hung-up', heldLock);
  t.true((await next).token > heldLock.token);
});

test("when a lock's TTL expires, the next waiting client acquires the lock with a higher fencing token", async t => {
  const expiringLock = await acquire('silent', { holder: 'a', ttl: 1 });
  const next = await acquire('silent', { holder: 'b', waitMs: 30_000 });
  t.true(next.token > expiringLock.token);
  t.like((await ask('GET', '/v1/locks/silent')).body, { holder: 'b', waiting: 0, waiters: [] });
});

test('GET /v1/locks lists held locks sorted by name, paginated with the start and limit parameters', async t => {
  for (const name of ['list-b', 'list-a', 'list-c']) await acquire(name, { holder: 'me' });
  const { body } = await ask('GET', '/v1/locks?start=list-a&limit=2');
  t.like(body, {
    locks: [
      { lock: 'list-a', holder: 'me' },
      { lock: 'list-b', holder: 'me' },
    ],
    next: 'list-c',
  });
});

test('two lock acquire requests with the same holder name wait separately, so one remains when the other times out', async t => {
  const heldLock = await acquire('twice', { holder: 'a' });
  const first = acquire('twice', { holder: 'b', waitMs: 30_000 });
  await waitUntilQueued('twice', 'b');
  const second = acquire('twice', { holder: 'b', waitMs: 500 });
  t.like(await second, { code: 'lockHeld' });
  t.deepEqual(await listWaiters('twice'), ['b'], 'the other request still waits');
  await release('twice', heldLock);
  t.true((await first).token > heldLock.token);
});

test('a waiting lock acquire request rejoins the wait queue when the lease created automatically for it is revoked', async t => {
  const heldLock = await acquire('again', { holder: 'a' });
  const pendingAcquire = acquire('again', { holder: 'b', ttl: 2, waitMs: 30_000 });
  await waitUntilQueued('again', 'b');
  // The TTL identifies the lease among the leases of concurrent tests.
  const { leases } = (await ask('GET', '/v1/leases?limit=1000')).body as {
    leases: { lease: number; ttl_ms: number }[];
  };
  const { lease } = leases.find(({ ttl_ms: ttlMs }) => ttlMs === 2000) ?? {};
  t.like((await ask('DELETE', `/v1/leases/${lease}`)).body, { revoked: true });
  await waitUntilQueued('again', 'b');
  await release('again', heldLock);
  t.true((await pendingAcquire).token > heldLock.token);
});

test('retrying a timed-out lock acquire request with the same Idempotency-Key returns 409 and advises using a new Idempotency-Key', async t => {
  const heldLock = await acquire('keyed', { holder: 'a' });
  const request = { holder: 'b', ttl: 1, waitMs: 300 };
  const attempt = () =>
    ask('POST', '/v1/locks/keyed/acquire', request, { 'idempotency-key': 'keyed-1' });
  for (const detail of [/within 300 ms/, /within 300 ms|no longer in the wait queue/]) {
    const { status, body } = await attempt();
    t.is(status, 409);
    t.regex(String(body['detail']), detail);
    t.regex(String(body['hint']), /another Idempotency-Key/);
  }
  await release('keyed', heldLock);
});

test('a waiting lock acquire request fails with 404 leaseNotFound when the lease that the client supplied expires', async t => {
  const heldLock = await acquire('ended', { holder: 'a' });
  const { lease } = (await ask('POST', '/v1/leases', { ttlMs: 1000 })).body;
  const request = { holder: 'b', lease, waitMs: 30_000 };
  const pendingAcquire = ask('POST', '/v1/locks/ended/acquire', request);
  await waitUntilQueued('ended', 'b');
  t.like((await pendingAcquire).body, { status: 404, code: 'leaseNotFound' });
  await release('ended', heldLock);
});
