import test from 'ava';
import { SimulatedCluster } from '../../simulation/scale/simulated-cluster.ts';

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
