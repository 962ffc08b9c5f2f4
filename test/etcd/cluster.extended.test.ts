import test from 'ava';
import { mebibyte } from '../../src/common/types.ts';
import { TeardownScope } from '../fixtures/teardown-scope.ts';
import { until } from '../fixtures/until.ts';
import { clusterCases, clusterOptions } from './cluster-cases.ts';
import { outcome } from './etcd-client.ts';
import { EtcdServers } from './etcd-servers.ts';
import { securedMonitoringCases } from './monitoring-cases.ts';

const scope = new TeardownScope();
let servers: EtcdServers;

test.before(async () => {
  servers = await EtcdServers.start(scope, clusterOptions);
});
test.after.always(() => scope.end());

for (const { title, run } of [...securedMonitoringCases, ...clusterCases])
  test.serial(title, t => t.notThrowsAsync(run(servers)));

test.serial('the memory quota refuses puts with etcd’s error until keys are deleted', async t => {
  const limits = { memoryQuotaBytes: 16 * mebibyte };
  const { client } = await EtcdServers.start(scope, { count: 1, limits });
  let count = 0;
  const putNext = () => outcome(client.put(`key${count++}`, 'v'.repeat(mebibyte)));
  const refusal = await until('the quota', async () => {
    const result = await putNext();
    return result !== 'ok' && result;
  });
  t.is(refusal, '8 etcdserver: mvcc: database space exceeded');
  await client.call('KV/DeleteRange', { key: '\0', range_end: '\0' });
  t.is(await putNext(), 'ok');
});

test.serial(
  'a follower that catches up cancels no current watch, and shows no past after a restart',
  async t => {
    const members = await EtcdServers.start(scope, { count: 3, timing: 'default' });
    const { cluster } = members;
    const { leader, follower } = await members.roles();
    const name = cluster.ids[follower] as string;
    const writer = members.connect(leader, {});
    const create = { create_request: { key: 'config' } };
    const watch = members.connect(follower, {}).open('Watch/Watch');
    await watch.next(create);
    let revision = '';
    for (let round = 1; round <= 20; round += 1) {
      cluster.signal(name, 'SIGSTOP');
      await writer.put('config');
      ({ revision } = (await writer.put('other', 'x'.repeat(200_000))).header);
      await writer.call('KV/Compact', { revision });
      cluster.signal(name, 'SIGCONT');
      t.is((await watch.next()).events?.length, 1);
    }
    await members.connect(follower, {}).get('config');
    await cluster.kill(name);
    cluster.startServer(name);
    const header = await until(
      'a watch',
      async () => (await members.connect(follower, {}).open('Watch/Watch').next(create)).header,
      60_000,
    );
    t.is(header.revision, revision);
  },
);
