import assert from 'node:assert/strict';
import { chooseRelayPaths } from '../../../src/common/relay-paths.ts';
import type { NodeId } from '../../../src/common/types.ts';
import { Random } from '../../../src/simulation/core/random.ts';
import type { Case } from '../../fixtures/cases.ts';
import { SimulatedCluster } from './simulated-cluster.ts';

/** Cuts all links but those of a random tree, so that every server has exactly one path to the leader. */
function cutToTree({ servers, env: { network } }: SimulatedCluster, random: Random): void {
  for (const [index, { id }] of servers.entries()) {
    const parent = random.below(Math.max(1, index));
    for (const [at, other] of servers.slice(0, index).entries()) {
      const change = at === parent ? 'unblock' : 'block';
      network[change](id, other.id);
      network[change](other.id, id);
    }
  }
}

/** Whether a client on a server reaches the leader, directly or on a path that it would choose. */
function isServed(
  { servers, leader, env: { network } }: SimulatedCluster,
  client: NodeId,
): boolean {
  const reaches = (from: string, to: string) => !network.isBlocked(from as NodeId, to as NodeId);
  const reports = servers
    .filter(({ id }) => reaches(client, id))
    .map(({ id, process }) => ({ id, pathToLeader: process?.host.host.view().pathToLeader ?? [] }));
  const paths = chooseRelayPaths(reports, 0);
  for (const path of paths) {
    assert.equal(new Set(path).size, path.length, `${path} loops`);
    assert.ok(
      path.slice(1).every(id => !reaches(client, id)),
      `${path} is a detour`,
    );
  }
  return [...reports.map(({ id }) => [id]), ...paths].some(
    path =>
      path.at(-1) === leader?.identity.id &&
      path.every((id, at) => reaches(path[at - 1] ?? client, id)),
  );
}

export const relayCases: readonly Case[] = [3, 5].map(voters => ({
  title: `with ${voters} servers in a tree, a client on each finds a path to the leader within 3 s`,
  async run() {
    for (let seed = 1; seed <= 12; seed += 1) {
      const cluster = await SimulatedCluster.start({ voters, seed });
      cluster.startClient();
      cutToTree(cluster, new Random(seed));
      const areAllServed = () => cluster.servers.every(({ id }) => isServed(cluster, id));
      assert.ok(await cluster.run(3000, areAllServed), `seed ${seed}`);
    }
  },
}));
