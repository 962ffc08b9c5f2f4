import test from 'ava';
import { SimulatedCluster } from './simulated-cluster.ts';

async function measureIdleTraffic(nonVoters: number) {
  const cluster = await SimulatedCluster.start({ voters: 5, nonVoters });
  // Followers that left a source wait 5 s before they move again, so the tree settles after that.
  await cluster.run(8000);
  return { cluster, ...(await cluster.measureTraffic(4)) };
}

test('200 members converge through a leader change, and a follower sends no more messages than among 25', async t => {
  const small = await measureIdleTraffic(20);
  const { cluster, messages, peersMax } = await measureIdleTraffic(195);
  t.true(messages < 1.1 * small.messages, `${messages} against ${small.messages} per second`);
  t.true(peersMax <= 12, `a follower sent messages to ${peersMax} peers`);
  t.deepEqual([cluster.fanOut, cluster.depth, cluster.leader.term], [6, 3, 1]);

  const client = cluster.startClient();
  cluster.get(cluster.leader.identity.id).crash(true);
  t.true(await cluster.run(10_000, () => client.ackedCount >= 3));
  client.stop();
  t.true(await cluster.run(5000, () => cluster.isConverged));
  t.is(Number(cluster.leader.term), 2);
});
