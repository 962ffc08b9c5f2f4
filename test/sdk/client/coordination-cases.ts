import assert from 'node:assert/strict';
import { setTimeout as wait } from 'node:timers/promises';
import { until } from '../../fixtures/until.ts';
import type { ConformanceCase, ConformanceContext } from './conformance.ts';
import { aborted, range, take } from './streams.ts';

/** The lock as the HTTP API shows it. */
async function inspectLock({ cluster, name }: ConformanceContext) {
  type Lock = { readonly lease: number; readonly waiters: readonly { readonly lease: number }[] };
  return (await cluster.get<Lock>(`/v1/locks/${encodeURIComponent(name)}`)).body;
}

const untilWaiting = (context: ConformanceContext, count: number) =>
  until(`${count} waiters`, async () => {
    const lock = await inspectLock(context);
    return lock.waiters.length === count && lock;
  });

export const coordinationCases: readonly ConformanceCase[] = [
  {
    title: 'a lease outlives its TTL, and its keys end with revoke() or client.close()',
    async run({ client, open, name }) {
      const owner = open();
      const [revoked, kept] = [
        await owner.leases.grant(),
        await owner.leases.grant({ ttlMs: 4000 }),
      ];
      await owner.kv.put(`${name}a`, '', { lease: revoked });
      await owner.kv.put(`${name}b`, '', { lease: kept.id });
      await revoked.revoke();
      assert.ok(revoked.signal.aborted);
      assert.equal(await client.leases.get(revoked.id), undefined);
      await assert.rejects(owner.kv.put(name, '', { lease: revoked }), { code: 'leaseNotFound' });
      await wait(kept.ttlMs + 500);
      assert.equal((await client.leases.get(kept.id))?.ttlMs, kept.ttlMs);
      assert.equal(await client.kv.count({ prefix: name }), 1);
      assert.ok(!kept.signal.aborted);
      await owner.close();
      assert.ok(kept.signal.aborted);
      await until('the key to end', async () => (await client.kv.count({ prefix: name })) === 0);
    },
  },
  {
    title: 'client.lock runs one function at a time, with increasing tokens, also in one client',
    async run({ client, open, name }) {
      const other = open();
      const tokens: number[] = [];
      let isHeld = false;
      const results = range(6).map(index =>
        (index % 2 === 0 ? client : other).lock(name, async lock => {
          assert.ok(!isHeld);
          isHeld = true;
          tokens.push(lock.token);
          await client.kv.increment(name, 1, { fence: lock });
          isHeld = false;
          return index;
        }),
      );
      assert.deepEqual(await Promise.all(results), range(6));
      assert.deepEqual(
        tokens,
        [...new Set(tokens)].sort((a, b) => a - b),
      );
      await assert.rejects(
        client.lock(name, () => Promise.reject(new Error('mine'))),
        /mine/,
      );
      assert.equal(await client.locks.get(name), undefined);
    },
  },
  {
    title: 'a waiter leaves the queue when waitMs passes or its signal aborts',
    async run(context) {
      const { client, name } = context;
      const lock = await client.locks.acquire(name, { holder: 'first' });
      assert.deepEqual(await client.locks.get(name), { holder: 'first', token: lock.token });
      for (const waitMs of [0, 50]) {
        const attempt = client.lock(name, () => assert.fail(), { waitMs, ttlMs: 600_000 });
        await assert.rejects(attempt, { code: 'lockHeld', outcome: 'rejected' });
      }
      await untilWaiting(context, 0);
      const controller = new AbortController();
      const waiting = client.locks.acquire(name, { signal: controller.signal, ttlMs: 600_000 });
      await untilWaiting(context, 1);
      controller.abort();
      await assert.rejects(waiting, { name: 'AbortError' });
      await untilWaiting(context, 0);
      await Promise.all([lock.release(), lock.release()]);
      await assert.rejects(client.kv.put(name, '', { fence: lock }), { code: 'staleToken' });
      const deletion = client.kv.deleteRange({ prefix: name }, { fence: lock });
      await assert.rejects(deletion, { code: 'staleToken' });
      const append = client.log.append([{}], { fence: lock });
      await assert.rejects(append, { code: 'staleToken', message: /^(?!operation )/ });
      const unset = client.kv.deleteRange({ prefix: name, fence: lock }, {});
      await assert.rejects(unset, { code: 'staleToken' });
      const fenced = { compare: [{ key: name, exists: true }], failure: [] };
      await assert.rejects(client.transaction(fenced, { fence: lock }), { code: 'staleToken' });
    },
  },
  {
    title: 'client.lock aborts its signal and rejects if the lease is revoked',
    async run(context) {
      const { client, name } = context;
      const work = client.lock(name, async ({ signal }) => {
        assert.ok(await client.leases.revoke((await inspectLock(context)).lease));
        await aborted(signal);
        return 'unreliable';
      });
      await assert.rejects(work, { code: 'leaseLost' });
    },
  },
  {
    title: 'a waiter whose lease has ended joins the queue again',
    async run(context) {
      const { client, name } = context;
      const lock = await client.locks.acquire(name);
      const waiting = client.lock(name, ({ token }) => token);
      const { waiters } = await untilWaiting(context, 1);
      await client.leases.revoke(waiters[0]?.lease ?? 0);
      await lock.release();
      assert.ok((await waiting) > lock.token);
    },
  },
  {
    title: 'candidates with the same name lead one after another, and observers see each',
    async run(context) {
      const { client, open, name } = context;
      const observer = client.election(name).observe();
      assert.deepEqual(await take(observer, 1), [undefined]);
      const first = await client.election(name).campaign('web#1');
      const successor = open();
      const campaign = successor.election(name).campaign('web#1');
      await untilWaiting(context, 1);
      assert.deepEqual(await client.election(name).leader(), {
        holder: 'web#1',
        token: first.token,
      });
      await first.resign();
      assert.ok(first.signal.aborted);
      const second = await campaign;
      await successor.close();
      assert.ok(second.signal.aborted);
      assert.deepEqual(await take(observer, 3), [
        { holder: 'web#1', token: first.token },
        { holder: 'web#1', token: second.token },
        undefined,
      ]);
    },
  },
  {
    title: 'cluster.status names the leader and the members',
    async run({ client, cluster }) {
      const { leader, members } = await client.cluster.status();
      assert.deepEqual(
        members.map(({ id }) => id),
        cluster.ids,
      );
      assert.equal(members.find(({ role }) => role === 'leader')?.id, leader ?? 'a leader');
    },
  },
  {
    title: 'services deploys, scales, restarts, rolls back and removes a deployment',
    async run({ client: { services }, name: unique }) {
      const name = `shop-${unique.slice(0, 8)}`;
      const compose = { ServiceType: 'Mock', services: { web: { image: 'web' } } };
      const replicas = async () => (await services.get(name))?.services[0]?.replicas;
      const deployed = await until('a node with the driver', () =>
        services.deploy(compose, { name }).catch(error => {
          if (error.code !== 'cannotRun') throw error;
          return undefined;
        }),
      );
      assert.deepEqual(deployed, { name, changed: true, warnings: [] });
      assert.ok((await services.list()).includes(name));
      await services.scale(name, 'web', 2);
      assert.equal(await replicas(), 2);
      await assert.rejects(services.rollback(name), { code: 'cannotMove' });
      await services.deploy({ ...compose, services: { web: { image: 'next' } } }, { name });
      assert.equal(await replicas(), 1);
      await services.rollback(name);
      assert.equal(await replicas(), 2);
      await services.restart(name, { service: 'web' });
      assert.equal((await services.get(name))?.update?.services[0]?.name, 'web');
      await assert.rejects(services.restart(name, { service: 'db' }), {
        code: 'deploymentNotFound',
      });
      await services.remove(name);
      await until('the removal', async () => (await services.get(name)) === undefined);
      await assert.rejects(services.deploy('services: 7', { name }), { code: 'wrongShape' });
    },
  },
];
