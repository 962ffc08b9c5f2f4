import type { Cluster, GossipAge, Member } from '../../model/cluster-types.ts';
import { formatCount, formatDuration, none } from '../../model/format.ts';
import { getStaleAgeMs, isLinkDown } from '../../model/topology.ts';
import { type Column, Table } from '../../ui/table.tsx';
import { Badge } from '../../ui/values.tsx';

const namedServersMax = 2;

const nameServers = (facts: readonly GossipAge[]): string =>
  facts.length > namedServersMax
    ? `${facts.length} servers`
    : facts.map(({ server }) => server).join(', ');

/** Replaces the gossip matrix in a large cluster, with one row per server. */
export function GossipSummary({ cluster }: { readonly cluster: Cluster }) {
  const staleMs = getStaleAgeMs(cluster);
  const showProblems = ({ gossip, reachable }: Member) => {
    if (gossip === null) return reachable ? 'Not reported' : <Badge tone="bad">no response</Badge>;
    const stale = gossip.filter(({ age_ms: ageMs }) => ageMs > staleMs);
    const down = gossip.filter(fact => isLinkDown(fact) && !stale.includes(fact));
    if (stale.length + down.length === 0) return none;
    return (
      <>
        {stale.length > 0 && <Badge tone="bad">stale: {nameServers(stale)}</Badge>}{' '}
        {down.length > 0 && <Badge tone="warn">link down: {nameServers(down)}</Badge>}
      </>
    );
  };
  const columns: Column<Member>[] = [
    { title: 'Server', cell: ({ id }) => <strong>{id}</strong> },
    {
      title: 'Links',
      kind: 'number',
      cell: ({ gossip }) => formatCount(gossip?.filter(({ direct }) => direct).length),
    },
    {
      title: 'Oldest fact',
      kind: 'number',
      cell: ({ gossip }) =>
        gossip?.length ? formatDuration(Math.max(...gossip.map(fact => fact.age_ms))) : none,
    },
    { title: 'Problems', cell: showProblems },
  ];
  return (
    <div class="gossip-summary">
      <Table label="Gossip ages" columns={columns} rows={cluster.members} getKey={({ id }) => id} />
    </div>
  );
}
