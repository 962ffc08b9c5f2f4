import { mebibyte } from '../../../src/common/types.ts';
import { orderCount, replaceMemberAtSizeLimit } from '../../e2e/journal/slow-replacement.ts';
import { awaitGreen, call, makeLeader, takeSnapshots } from '../../fixtures/cluster-operations.ts';
import {
  appendLogs,
  awaitOrders,
  createOrders,
  readOrders,
} from '../../fixtures/orders-and-logs.ts';
import { testUnless } from '../../fixtures/prerequisites.ts';
import { buildRelease, missingRelease } from '../../fixtures/release-build.ts';
import { TestCluster } from '../../fixtures/test-cluster.ts';
import { until } from '../../fixtures/until.ts';
import { upgradeStopped } from './stopped-upgrade.ts';

/* Upgrades of clusters in which a release has deleted old entries that no committed state hides. */

async function findFirstKept(cluster: TestCluster, server?: string): Promise<number> {
  const path = `/v1/entries?limit=1${server ? `&server=${server}` : ''}`;
  return (await call<{ first_kept: number }>(cluster, 'GET', path)).first_kept;
}

testUnless(missingRelease('0.9.0'))(
  'a member that 0.9.0 has left without its orders gets them back in the upgrade',
  async t => {
    const cluster = await replaceMemberAtSizeLimit(t, buildRelease('0.9.0').main);
    const orders = createOrders(orderCount);
    await makeLeader(cluster, 'n2');
    t.deepEqual(await readOrders(cluster), [], 'the release has lost the orders');

    cluster.priorities.set('n2', 2);
    cluster.writeConfigFiles(...cluster.ids);
    await upgradeStopped(cluster);
    for (const id of cluster.ids) t.deepEqual(await awaitOrders(cluster, id, orderCount), orders);
    await awaitGreen(cluster);
    t.deepEqual(await readOrders(cluster), orders);
  },
);

testUnless(missingRelease('0.7.0'))(
  'servers of 0.7.0 that have each applied their own limit agree on the lowest start',
  async t => {
    const { main } = buildRelease('0.7.0');
    const cluster = await TestCluster.create(t);
    for (const [index, id] of cluster.ids.entries()) {
      cluster.retentions.set(id, { entriesMaxBytes: (index + 1.5) * mebibyte });
      cluster.writeConfigFiles(id);
      cluster.startServer(id, [], main);
    }
    cluster.startGateway(main);
    await awaitGreen(cluster);
    for (let file = 0; file < 5; file += 1) {
      await appendLogs(cluster, 1);
      await cluster.entriesPerServer(1024 * file + 1);
      await takeSnapshots(cluster);
    }
    const listStarts = async (): Promise<string> =>
      (await Promise.all(cluster.ids.map(id => findFirstKept(cluster, id)))).join();
    await until('the limits to act', async () => (await listStarts()) === '4097,3073,2049');
    const entries = await cluster.entries('n2', 2049);

    // Without limits, no leader records the deletions as an expiry.
    cluster.retentions.clear();
    cluster.writeConfigFiles(...cluster.ids);
    await upgradeStopped(cluster);
    await until('every server to have the entries of n2', async () => {
      const copies = cluster.ids.map(id => cluster.entries(id, 1, true).catch(() => []));
      return (await Promise.all(copies)).every(({ length }) => length === entries.length);
    });
    await awaitGreen(cluster);
    for (const id of [undefined, ...cluster.ids])
      t.deepEqual(await cluster.entries(id, 1, true), entries);
    t.is(await listStarts(), '2049,2049,2049');
    t.deepEqual((await cluster.view()).conditions, []);
  },
);
