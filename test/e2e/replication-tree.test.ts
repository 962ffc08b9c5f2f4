import test from 'ava';
import { TestCluster } from '../fixtures/test-cluster.ts';
import { until } from '../fixtures/until.ts';
import { Writers } from '../fixtures/writers.ts';

/**
 * Waits until the leader feeds 4 followers, and every other follower pulls from a follower. The
 * place of a dead server may stay empty, because no follower moves above its planned depth.
 */
const waitForTree = (cluster: TestCluster, deadCount: number): Promise<string> =>
  until('a replication tree', async () => {
    const { leader, members } = await cluster.view();
    const sources = members.flatMap(
      ({ reachable, sync_source: source }) => (reachable && source) || [],
    );
    const directCount = sources.filter(source => source === leader).length;
    const areAllFed = sources.length === members.length - 1 - deadCount;
    const hasFullFanOut = directCount >= 4 - deadCount && directCount <= 4;
    return areAllFed && hasFullFanOut && leader !== null ? leader : undefined;
  });

test('7 servers that restart one by one under load form a replication tree, fail over and lose no write', async t => {
  const cluster = await TestCluster.create(t, { count: 7, timing: 'default' });
  for (const id of cluster.ids) cluster.startServer(id);
  cluster.startGateway();
  await cluster.waitForHealth('GREEN');
  const writers = new Writers(cluster, 2);
  const waitForWrites = (): Promise<unknown> => {
    const count = writers.ackedCount;
    return until('more acknowledged writes', () => writers.ackedCount > count + 20);
  };
  for (const id of cluster.ids) {
    cluster.signal(id, 'SIGTERM');
    await cluster.waitForExit(id);
    cluster.startServer(id);
    await until(`${id} to follow`, async () => {
      const { members } = await cluster.view();
      return members.some(member => member.id === id && member.reachable && member.following);
    });
    await waitForWrites();
  }

  const leader = await waitForTree(cluster, 0);
  await cluster.kill(leader);
  t.not(await waitForTree(cluster, 1), leader);
  await waitForWrites();
  cluster.startServer(leader);
  await waitForTree(cluster, 0);
  await writers.stop();
  await writers.check(t);
});
