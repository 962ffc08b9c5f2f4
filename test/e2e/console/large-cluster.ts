import type { Cluster, Member } from '../../../src/console/model/cluster-types.ts';

/**
 * Expands a real status to 5 voters and 45 non-voters in a tree with fan-out 4. The last server is
 * stopped, and the link from n7 to n8 is down.
 */
export function expandCluster(cluster: Cluster): Cluster {
  const ids = Array.from({ length: 50 }, (_, index) => `n${index}`);
  const template = cluster.members.find(({ id }) => id === cluster.leader) as Member;
  const members = ids.map((id, index) => {
    const source = index === 0 ? null : `n${Math.floor((index - 1) / 4)}`;
    const reachable = id !== 'n49';
    const gossip = ids
      .filter(server => server !== id)
      .map(server => ({
        server,
        age_ms: server === 'n49' && index < 5 ? 20_000 : 1500 + 10 * index,
        direct: server === source,
        probed: server === source || (id === 'n7' && server === 'n8'),
        round_trip_ms: null,
      }));
    return {
      ...{ ...template, id, reachable, gossip: reachable ? gossip : null },
      ...{ role: index === 0 ? 'leader' : 'follower', standing: index < 5 ? 'voter' : 'nonVoter' },
      ...{ sync_source: source, sync_reason: index < 5 ? 'leader' : 'fanOut' },
    } as Member;
  });
  return { ...cluster, leader: 'n0', members, gossip_timeout_ms: 11_000 };
}
