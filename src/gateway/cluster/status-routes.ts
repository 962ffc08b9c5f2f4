import { z } from 'zod';
import { RequestProblem } from '../../api/core/problem.ts';
import {
  type ClusterView,
  type ForeignPeerView,
  fetchClusterView,
} from '../../client/cluster/cluster-view.ts';
import type { MemberView } from '../../client/cluster/member-view.ts';
import { readMemoryStatus } from '../../client/cluster/memory-status.ts';
import type { GossipEntry } from '../../consensus/state/types.ts';
import type { GatewayContext } from '../http/context.ts';
import type { Exchange } from '../http/exchange.ts';
import { optionalJsonBody } from '../http/request/bodies.ts';
import { type Route, route } from '../http/route.ts';

const transferSchema = z.strictObject({
  to: z.string({ error: 'expected the name of a server' }).optional(),
});

/** Transfers leadership to the given server, or to the best candidate if none is given. */
const transferLeadership = route({
  method: 'post',
  path: '/v1/leader/transfer',
  permission: 'cluster:admin',
  body: optionalJsonBody(transferSchema, '{"to":"n2"}'),
  retryHint: 'Check the current leader with GET /v1/cluster.',
  async handle(ctx, { client }, { body, deadlineMs }) {
    const startedAt = Date.now();
    const leader = await client.transferLeadership(body.to, deadlineMs);
    ctx.body = { leader, took_ms: Date.now() - startedAt };
  },
});

const showGossip = route({
  method: 'get',
  path: '/v1/gossip',
  permission: 'cluster:monitor',
  query: z.strictObject({ server: z.string().optional() }),
  async handle(ctx, { client }, { query, deadlineMs }) {
    const { server } = query;
    if (server === undefined || server === '') {
      const knownIds = client.servers.map(({ id }) => id).join(', ');
      const hint = `Specify one of ${knownIds}: /v1/gossip?server=${client.servers[0]?.id}`;
      throw new RequestProblem('badParameter', 'the parameter "server" is missing', hint);
    }
    const { facts, leader, connectedPeers } = await client.describe(server, deadlineMs);
    ctx.body = {
      server,
      leader: leader ?? null,
      connected_peers: connectedPeers,
      facts: facts.map(toFactBody),
    };
  },
});

/** Cluster status, the gossip map and leadership transfer. */
export const clusterRoutes: readonly Route[] = [
  route({ method: 'get', path: '/v1/cluster', permission: 'cluster:monitor', handle: showCluster }),
  showGossip,
  transferLeadership,
];

async function showCluster(ctx: Exchange, context: GatewayContext): Promise<void> {
  const view = await fetchClusterView(context.client);
  const { health, reason, survives, term, leader, commitIndex, members, changes } = view;
  ctx.body = {
    cluster: context.clusterName,
    cluster_id: view.clusterId ?? null,
    health,
    reason,
    survives,
    term,
    leader: leader ?? null,
    commit_index: commitIndex,
    changes,
    members: members.map(member => toMemberBody(member, context)),
    clients: view.callers.map(toCallerBody),
    foreign: view.foreigners.map(toForeignPeerBody),
  };
}

/** Describes a connected caller. Gateways have the role `broker`, and SDK clients `client`. */
const toCallerBody = ({ address, door: gateway }: ClusterView['callers'][number]) => ({
  role: gateway ? 'broker' : 'client',
  address,
  url: gateway?.url ?? null,
  server: gateway?.server ?? null,
});

/** Describes a peer from another cluster, contacted because of a misconfigured address. */
const toForeignPeerBody = (peer: ForeignPeerView) => ({
  server: peer.server,
  cluster_id: peer.clusterId,
  met_by: peer.metBy,
  address: peer.address,
  has_our_address: !peer.isAnswer,
  last_met: new Date(peer.lastMetWallMs).toISOString(),
});

function toMemberBody(member: MemberView, { nodes }: GatewayContext) {
  const { id, address, reachable, standing, isLeaving, fact, ageMs, leaseRemainingMs } = member;
  return {
    id,
    address,
    zone: nodes[id]?.zone ?? null,
    reachable,
    voter: standing === 'voter',
    standing,
    following: member.isFollowing,
    recovering: member.isRecovering,
    damaged_files: member.damagedFiles,
    disk_full: member.isDiskFull,
    ...toMemoryFields(member),
    leaving: isLeaving,
    role: reachable ? (fact?.role ?? null) : null,
    term: fact?.term ?? null,
    leader: fact?.leader ?? null,
    lease_remaining_ms: Math.round(leaseRemainingMs),
    sync_source: fact?.source ?? null,
    path_length: fact?.depth ?? null,
    last: fact?.last ?? null,
    durable: fact?.durable ?? null,
    commit: fact?.commit ?? null,
    applied_index: fact?.applied ?? null,
    disk_stalled: fact?.isDiskStalled ?? null,
    age_ms: ageMs,
    version: member.version ?? null,
    command_level: member.commandLevel ?? null,
    knows_command_level: fact?.commandLevel ?? null,
  };
}

function toMemoryFields({ figures, fact }: MemberView) {
  const memory = readMemoryStatus(figures);
  return {
    memory_used_bytes: memory?.usedBytes ?? null,
    memory_quota_bytes: memory?.quotaBytes ?? null,
    memory_budget_bytes: fact?.memoryBudgetBytes || null,
  };
}

function toFactBody({ fact, ageMs }: GossipEntry) {
  return {
    owner: fact.owner,
    incarnation: fact.incarnation,
    version: fact.sequence,
    age_ms: Math.round(ageMs),
    role: fact.role,
    term: fact.term,
    leader: fact.leader ?? null,
    vote: fact.vote ?? null,
    seen_round: fact.seen,
    last: fact.last,
    durable: fact.durable,
    commit: fact.commit,
    applied_index: fact.applied,
    sync_source: fact.source ?? null,
    path_length: fact.depth,
    pullers: fact.pullerCount,
    disk_stalled: fact.isDiskStalled,
  };
}
