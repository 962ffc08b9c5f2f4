import test from 'ava';
import { Etcd3 } from 'etcd3';
import { EtcdApiCluster } from '../../fixtures/etcd-api-cluster.ts';
import { until } from '../../fixtures/until.ts';

test('the npm client etcd3 keeps its watch, lease and lock across a leader kill', async t => {
  const ours = await EtcdApiCluster.start(t);
  // The client uses its hosts in turn, so the watch and the lease may be on the killed server.
  const client = new Etcd3({ hosts: [...ours.endpoints] });
  t.teardown(() => client.close());
  const seen: string[] = [];
  const watcher = await client.watch().prefix('feed/').create();
  watcher.on('put', ({ key }) => seen.push(String(key)));
  const lease = client.lease(20);
  await lease.put('alive').value('yes');
  const lock = await client.lock('mutex').ttl(20).acquire();
  await client.put('feed/1').value('1');

  await ours.killLeader(async () => {
    const putOnce = () =>
      client.if('feed/2', 'Create', '==', 0).then(client.put('feed/2').value('2')).commit();
    await until('a write', () => putOnce().catch(() => undefined));
  });

  await until('a keep-alive', () => lease.keepaliveOnce().catch(() => undefined));
  const increment = () =>
    client.stm({ retries: 20 }).transact(async tx => {
      await tx.put('count').value(((await tx.get('count').number()) ?? 0) + 1);
    });
  await until('all hosts to reconnect', () =>
    Promise.all([1, 2, 3].map(() => client.get('alive').string())).catch(() => undefined),
  );
  await Promise.all([1, 2, 3, 4].map(increment));
  t.is(await client.get('count').number(), 4);
  t.is(await client.get('alive').string(), 'yes');
  await t.throwsAsync(client.lock('mutex').acquire(), { message: /Failed to acquire a lock/ });
  await Promise.all([lock.release(), lease.revoke()]);
  t.deepEqual(await client.getAll().strings(), { count: '4', 'feed/1': '1', 'feed/2': '2' });
  await until('the events', () => seen.length >= 2);
  t.deepEqual(seen, ['feed/1', 'feed/2']);
  await watcher.cancel();
});
