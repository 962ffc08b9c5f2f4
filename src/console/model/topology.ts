import type { Cluster, GossipAge, Link, Member } from './cluster-types.ts';

type Server = Pick<Member, 'id' | 'reachable' | 'sync_source'>;

export type TreeNode<Item> = {
  readonly member: Item;
  /** The server that it pulls from. Undefined for a root. */
  readonly parent: string | undefined;
  readonly depth: number;
  /** Leaves have consecutive rows, and a parent is centred on its children. */
  readonly row: number;
};

/**
 * Arranges the servers as a forest in depth-first order, the leader's tree first. Servers report at
 * slightly different times, so their sources can form a cycle; it is broken at its first server.
 */
export function buildForest<Item extends Server>(
  members: readonly Item[],
  leader: string | null,
): TreeNode<Item>[] {
  const ids = new Set(members.map(({ id }) => id));
  const getSource = ({ id, reachable, sync_source: source }: Item): string | undefined =>
    reachable && id !== leader && source !== null && ids.has(source) ? source : undefined;
  const visited = new Set<string>();
  let leafCount = 0;
  const visit = (member: Item, parent: string | undefined, depth: number): TreeNode<Item>[] => {
    if (visited.has(member.id)) return [];
    visited.add(member.id);
    const descendants = members
      .filter(child => getSource(child) === member.id)
      .flatMap(child => visit(child, member.id, depth + 1));
    const rows = descendants.filter(node => node.parent === member.id).map(({ row }) => row);
    const row = rows.length === 0 ? leafCount++ : (Math.min(...rows) + Math.max(...rows)) / 2;
    return [{ member, parent, depth, row }, ...descendants];
  };
  return [
    ...members.filter(({ id }) => id === leader),
    ...members.filter(member => member.reachable && getSource(member) === undefined),
    ...members.filter(member => getSource(member) === undefined),
    ...members,
  ].flatMap(root => visit(root, undefined, 0));
}

export const listLinks = (ids: readonly string[]): Link[] =>
  ids.flatMap((from, index) => ids.slice(index + 1).map((to): Link => [from, to]));

export const includesLink = (links: readonly Link[], [from, to]: Link): boolean =>
  links.some(link => link.includes(from) && link.includes(to));

/** Above this many servers, the cluster page uses small cards and summarizes the gossip matrix. */
const detailedServersMax = 7;

export const isCompact = (serverCount: number): boolean => serverCount > detailedServersMax;

export const isLinkDown = ({ direct, probed }: GossipAge): boolean => probed && !direct;

export const getStaleAgeMs = (cluster: Cluster): number =>
  cluster.gossip_timeout_ms ?? Number.POSITIVE_INFINITY;

/** Lists the links between running servers that at least one end reports as down. */
export function listBrokenLinks({ members }: Cluster): Link[] {
  const reachable = members.filter(member => member.reachable);
  const downLinks = new Map(reachable.map(({ id, gossip }) => [id, gossip?.filter(isLinkDown)]));
  const isDown = (from: string, to: string): boolean =>
    downLinks.get(from)?.some(({ server }) => server === to) ?? false;
  return listLinks(reachable.map(({ id }) => id)).filter(
    ([from, to]) => isDown(from, to) || isDown(to, from),
  );
}

/** Returns how many committed entries the server has not applied, if that is known. */
export const getLag = ({ applied_index: applied }: Member, cluster: Cluster): number | null =>
  applied === null ? null : Math.max(0, cluster.commit_index - applied);

/** Says where a server gets its entries, and why. */
export function explainSource(member: Member, { leader }: Cluster): string {
  const { reachable, role, sync_source: source, sync_reason: reason } = member;
  if (!reachable) return 'Does not respond to the gateway';
  if (member.id === leader) return 'Accepts and commits writes';
  if (role === 'leader') return 'Has not learned of the new term';
  if (source === null) return 'Has no server to pull from';
  switch (reason) {
    case 'leader':
      return `Pulls from ${source}, the leader`;
    case 'closer':
      return `Pulls from ${source}, which is closer than the leader`;
    case 'fanOut':
      return `Pulls from ${source}, which spreads the leader's load`;
    case 'leaderUnreachable':
      return `Pulls from ${source}: its link to the leader is down`;
    case 'noLeader':
      return `Pulls from ${source} until there is a leader`;
    default:
      return `Pulls from ${source}`;
  }
}
