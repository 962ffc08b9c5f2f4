import test from 'ava';
import { SimulatedCluster } from '../../simulation/scale/simulated-cluster.ts';
import { getTerm, slowDown, startWriter } from '../../simulation/slowness/steady-slowness.ts';

const getTimeouts = ({ replicas }: SimulatedCluster): number[] => [
  ...new Set(replicas.map(({ timings }) => timings.electionTimeoutMs)),
];

test('slight overload lengthens the election timeout of a large cluster five times, until the load ends', async t => {
  const cluster = await SimulatedCluster.start({ voters: 7 });
  await cluster.overload(10, 300);
  t.deepEqual(getTimeouts(cluster), [5000]);
  await cluster.run(9000);
  t.deepEqual(getTimeouts(cluster), [1000]);
});

test('an overloaded server gossips its configured timeouts', async t => {
  const cluster = await SimulatedCluster.start({ voters: 7 });
  await cluster.overload(10, 300);
  const facts = cluster.replicas.flatMap(replica => [...replica.facts.values()]);
  t.true(facts.every(({ fact }) => fact.timing.electionTimeoutMs === 1000));
});

test('a small cluster lengthens its election timeout in proportion to its delays, up to a limit', async t => {
  const cluster = await SimulatedCluster.start({ voters: 3 });
  await cluster.overload(10, 300);
  t.deepEqual(getTimeouts(cluster), [2100]);
  await cluster.overload(10, 5000);
  t.deepEqual(getTimeouts(cluster), [32_000]);
});

for (const [recoveryMs, failoverMs] of [
  [0, 3600],
  [5000, 1400],
] as const) {
  test(`a failover takes under ${failoverMs} ms if a follower's pauses ended ${recoveryMs} ms earlier`, async t => {
    const cluster = await SimulatedCluster.start({ voters: 3 });
    await cluster.overload(6, 1500, [cluster.get('n2')]);
    t.true(Math.max(...getTimeouts(cluster)) > 20_000);
    await cluster.run(recoveryMs);
    cluster.get('n0').pause();
    t.true(await cluster.run(failoverMs, () => getTerm(cluster) === 2));
  });
}

test('a disk that was slow at its last write does not delay the failover of an idle cluster', async t => {
  const cluster = await SimulatedCluster.start({ voters: 3 });
  const [leader, follower] = [cluster.get('n0'), cluster.get('n2')];
  slowDown([follower], { syncMs: 4000 });
  const writes = startWriter(cluster);
  await cluster.run(12_000);
  writes.isStopped = true;
  await cluster.run(
    10_000,
    () => cluster.isConverged && follower.replica?.disk.unpersisted.length === 0,
  );
  t.true(Math.max(...getTimeouts(cluster)) >= 20_000);
  slowDown([follower], {});
  await cluster.run(4000);
  leader.pause();
  t.true(await cluster.run(1400, () => getTerm(cluster) === 2));
});
