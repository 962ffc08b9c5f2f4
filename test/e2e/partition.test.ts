import test from 'ava';
import { TestCluster } from '../fixtures/test-cluster.ts';
import { until } from '../fixtures/until.ts';
import { Writers } from '../fixtures/writers.ts';

test.serial(
  'a partition between the leader and one follower causes no election and writes continue',
  async t => {
    const cluster = await TestCluster.start(t, { timing: 'default', hasProxies: true });
    const leader = await cluster.leader();
    const [partitioned = '', relay = ''] = cluster.ids.filter(id => id !== leader);
    const { term } = await cluster.waitForHealth('GREEN');
    cluster.partition(leader, partitioned);
    await until(`${partitioned} pulls from ${relay}`, async () => {
      const member = (await cluster.view()).members.find(({ id }) => id === partitioned);
      return member?.sync_source === relay;
    });
    const writers = new Writers(cluster, 2);
    const endAt = Date.now() + 30_000;
    await until(
      'thirty seconds of writes',
      async () => {
        const view = await cluster.view();
        t.is(view.term, term, 'term unchanged');
        t.is(view.leader, leader);
        return Date.now() > endAt;
      },
      60_000,
    );
    t.true(writers.ackedCount > 100);
    cluster.heal(leader, partitioned);
    await until(`${partitioned} pulls from the leader again`, async () => {
      const member = (await cluster.view()).members.find(({ id }) => id === partitioned);
      return member?.sync_source === leader;
    });
    await writers.stop();
    t.is((await cluster.view()).term, term);
    await writers.check(t);
  },
);

test.serial(
  'five servers connected only in a chain (n0-n1-n2-n3-n4) keep a stable leader and commit writes',
  async t => {
    const cluster = await TestCluster.start(t, { count: 5, timing: 'default', hasProxies: true });
    await cluster.waitForHealth('GREEN');
    for (const [index, id] of cluster.ids.entries()) {
      for (const other of cluster.ids.slice(index + 2)) cluster.partition(id, other);
    }
    const writers = new Writers(cluster, 2);
    await until('writes over the chain', () => writers.ackedCount > 100, 60_000);
    const stableView = await cluster.view();
    const ackedBefore = writers.ackedCount;
    const endAt = Date.now() + 10_000;
    await until('ten seconds over the chain', async () => {
      const view = await cluster.view();
      t.is(view.term, stableView.term, 'the term is unchanged');
      t.is(view.leader, stableView.leader);
      return Date.now() > endAt;
    });
    t.true(writers.ackedCount > ackedBefore + 20);
    await writers.stop();
    await writers.check(t);
  },
);
