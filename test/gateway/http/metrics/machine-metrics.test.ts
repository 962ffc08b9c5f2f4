import { readFileSync } from 'node:fs';
import test from 'ava';
import { collectMachineMetrics } from '../../../../src/machines/runtime/metrics.ts';
import { createReplicatedState } from '../../../../src/machines/runtime/replicated-state.ts';
import { sharedCluster } from '../../../fixtures/shared-cluster.ts';
import { until } from '../../../fixtures/until.ts';

const { request } = sharedCluster(test);

const metrics = async (): Promise<string> =>
  String((await request('GET', '/metrics')).body['text']);
const waitForMetrics = (stats: Readonly<Record<string, number>>): Promise<unknown> =>
  until(JSON.stringify(stats), async () => {
    const text = await metrics();
    return Object.entries(stats).every(([stat, value]) => {
      const [machine, name] = stat.split('.');
      const labels = `server="n0",machine="${machine}",figure="${name}"`;
      return text.includes(`gossip_raft_server_machine{${labels}} ${value}\n`);
    });
  });

test.serial(
  'GET /metrics reports the current number of keys, leases, locks, lock waiters and journal entries after writes and deletes',
  async t => {
    await request('PUT', '/v1/kv/a', '1');
    await request('PUT', '/v1/kv/b', '1');
    const second = Number((await request('PUT', '/v1/kv/b', '2')).body['revision']);
    await request('POST', '/put_all', [{ a: 1 }, { b: 2 }]);
    const lease = (await request('POST', '/v1/leases', { ttlMs: 60_000 })).body['lease'];
    const holder = { holder: 'me', lease };
    const token = (await request('POST', '/v1/locks/door/acquire', holder)).body['token'];
    const waiter = { holder: 'you', ttl: 60, waitMs: 60_000 };
    const waiting = request('POST', '/v1/locks/door/acquire', waiter);
    const held = { 'keys.locks': 1, 'journal.entries': 2, 'keys.keys': 2 };
    await waitForMetrics({
      ...held,
      'leases.leases': 2,
      'keys.waiters': 1,
      'keys.oldest_revision': 0,
    });
    await until('the metric counts the waiter', async () =>
      /^gossip_raft_lock_waiters 1$/m.test(await metrics()),
    );
    await request('POST', '/v1/kv/compact', { revision: second });
    await request('POST', '/v1/locks/door/release', { token });
    t.is((await waiting).status, 200);
    await waitForMetrics({ ...held, 'keys.waiters': 0, 'keys.oldest_revision': second });
    await request('DELETE', `/v1/leases/${lease}`);
    await request('DELETE', '/v1/kv/a');
    await waitForMetrics({ 'keys.keys': 1, 'leases.leases': 1 });
  },
);

test('docs/reference/metrics.md lists every gossip_raft_ metric that GET /metrics exports', async t => {
  const page = readFileSync('docs/reference/metrics.md', 'utf8');
  const names = [...(await metrics()).matchAll(/^# TYPE gossip_raft_(\w+) /gm)].map(
    ([, name]) => name,
  );
  t.true(names.length > 15, `${names.length} names`);
  t.deepEqual(
    names.filter(name => !page.includes(`\`${name}\``)),
    [],
  );
  const stats = collectMachineMetrics(createReplicatedState()).map(({ name }) =>
    name.replaceAll(/[A-Z]/g, letter => `_${letter.toLowerCase()}`),
  );
  t.true(stats.length >= 9);
  t.deepEqual(
    stats.filter(name => !page.includes(`\`${name}\``)),
    [],
  );
});
