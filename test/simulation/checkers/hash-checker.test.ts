import test from 'ava';
import { supportedFeatureLevel } from '../../../src/common/feature-levels.ts';
import type { Comparison } from '../../../src/host/integrity/compare-hashes.ts';
import { captureSections } from '../../../src/machines/runtime/encoding/snapshot-records.ts';
import {
  createReplicatedState,
  replaceState,
} from '../../../src/machines/runtime/replicated-state.ts';
import { hasVerified } from '../../../src/simulation/checkers/hash-checker.ts';
import type { SimulatedServer } from '../../../src/simulation/cluster/server.ts';
import { plantDifference, toSectionName } from '../../host/integrity/plant-difference.ts';
import { SimulatedCluster } from '../scale/simulated-cluster.ts';

const shape = { voters: 3, nonVoters: 1 };
/** If the current state has already been hashed, only the next rehash finds the damage. */
const rehashTimeoutMs = 65_000;

function plant({ process }: SimulatedServer, section: string): void {
  const state = process?.host.applyLoop.state ?? createReplicatedState();
  replaceState(state, plantDifference(state, section));
}

/** Plants a difference, and returns the comparison by which the server finds it. */
async function detect(
  cluster: SimulatedCluster,
  server: SimulatedServer,
  section: string,
  timeoutMs = rehashTimeoutMs,
): Promise<Comparison | undefined> {
  const verifier = server.process?.host.verifier;
  let comparison: Comparison | undefined;
  verifier?.onChange(({ type }) => {
    if (type === 'diverged') comparison ??= verifier.comparison;
  });
  cluster.env.checker.hashes.expectDivergence(server.id);
  plant(server, section);
  await cluster.run(timeoutMs, () => comparison !== undefined);
  return comparison;
}

test('a simulated server detects a difference in each hashed section', async t => {
  const sections = captureSections({ ...createReplicatedState(), level: supportedFeatureLevel });
  const names = sections.filter(({ rule }) => rule.isLocal !== true).map(toSectionName);
  const unnamed: string[] = [];
  for (const [number, name] of names.entries()) {
    const cluster = await SimulatedCluster.start(shape);
    const client = cluster.startClient();
    await cluster.run(5000, () => client.ackedCount > 0);
    client.stop();
    await cluster.run(500);
    const followers = cluster.servers.filter(({ isLeader }) => !isLeader);
    const comparison = await detect(cluster, followers[number % 3] as SimulatedServer, name);
    t.is(comparison?.type, 'diverged', name);
    if (!comparison?.sections.includes(name)) unnamed.push(name);
  }
  // Gossip carries one byte per section, so one difference in 256 has no name.
  t.true(unnamed.length <= 2, unnamed.join());
});

test('a difference is detected under load, also on the leader', async t => {
  const cluster = await SimulatedCluster.start(shape);
  cluster.startClient();
  await cluster.run(3000);
  const leader = cluster.get(cluster.leader.identity.id);
  const comparison = await detect(cluster, leader, 'auth.users', 10_000);
  t.deepEqual(comparison?.sections, ['auth.users']);
});

test('the simulator fails if hashes differ without a planted fault', async t => {
  const cluster = await SimulatedCluster.start(shape);
  await cluster.run(300);
  plant(cluster.get('n3'), 'auth.users');
  await t.throwsAsync(cluster.run(rehashTimeoutMs), {
    message: /state hashes .* differ .* auth\.users/,
  });
});

test('every member of a replication tree is compared under load', async t => {
  const cluster = await SimulatedCluster.start({ voters: 5, nonVoters: 19 });
  cluster.startClient();
  const index = cluster.env.checker.committedCount;
  const areVerified = (): boolean =>
    cluster.servers.every(({ process }) => hasVerified(process?.host.verifier, index + 1));
  t.true(await cluster.run(10_000, areVerified));
});
