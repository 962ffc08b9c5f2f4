import type { ClusterView, ForeignPeerView } from '../../client/cluster/cluster-view.ts';
import type { MemberView } from '../../client/cluster/member-view.ts';
import { readMemoryStatus } from '../../client/cluster/memory-status.ts';
import { toClusterDetails, toMemberDetails } from './details-body.ts';

type ClusterSettings = {
  readonly clusterName: string;
  readonly nodes: Readonly<Record<string, { readonly zone?: string | undefined }>>;
};

/** Builds the response of `GET /v1/cluster`. */
export function toStatusBody(view: ClusterView, context: ClusterSettings) {
  const { health, reason, survives, term, leader, commitIndex, members, changes } = view;
  return {
    cluster: context.clusterName,
    cluster_id: view.clusterId ?? null,
    health,
    reason,
    survives,
    term,
    leader: leader ?? null,
    transferred_from: members.find(({ id }) => id === leader)?.fact?.relievedLeader ?? null,
    commit_index: commitIndex,
    changes,
    conditions: (view.conditions ?? []).map(({ code, severity, servers, cause, remedy }) => ({
      code,
      severity,
      servers,
      cause,
      remedy,
    })),
    members: members.map(member => toMemberBody(member, context)),
    clients: view.callers.map(toCallerBody),
    foreign: view.foreigners.map(toForeignPeerBody),
  };
}

/** Builds the response of `GET /v1/cluster?details=true`. */
export const toDetailedStatusBody = (view: ClusterView, context: ClusterSettings) => ({
  ...toStatusBody(view, context),
  ...toClusterDetails(view),
  members: view.members.map(member => ({
    ...toMemberBody(member, context),
    ...toMemberDetails(member),
  })),
});

export type DetailedStatusBody = ReturnType<typeof toDetailedStatusBody>;

/** Describes a connected caller. Gateways have the role `broker`, and SDK clients `client`. */
const toCallerBody = ({ address, door: gateway }: ClusterView['callers'][number]) => ({
  role: gateway ? ('broker' as const) : ('client' as const),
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

function toMemberBody(member: MemberView, { nodes }: ClusterSettings) {
  const { id, address, reachable, standing, isLeaving, fact, ageMs, leaseRemainingMs } = member;
  return {
    id,
    address,
    zone: fact?.zone ?? nodes[id]?.zone ?? null,
    priority: fact ? (fact.priority ?? 0) : null,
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
    ...toTimeoutFields(member),
    sync_source: fact?.source ?? null,
    path_length: fact?.depth ?? null,
    last: fact?.last ?? null,
    durable: fact?.durable ?? null,
    commit: fact?.commit ?? null,
    applied_index: fact?.applied ?? null,
    disk_stalled: fact?.isDiskStalled ?? null,
    age_ms: ageMs,
    version: member.version ?? null,
    ...toLevelFields(member),
  };
}

const toTimeoutFields = ({ electionTimeoutMs, fact }: MemberView) => ({
  election_timeout_ms: electionTimeoutMs === undefined ? null : Math.round(electionTimeoutMs),
  configured_election_timeout_ms: fact ? Math.round(fact.timing.electionTimeoutMs) : null,
});

function toMemoryFields({ figures, fact }: MemberView) {
  const memory = readMemoryStatus(figures);
  return {
    memory_used_bytes: memory?.usedBytes ?? null,
    memory_quota_bytes: memory?.quotaBytes ?? null,
    memory_budget_bytes: fact?.memoryBudgetBytes || null,
  };
}

const toLevelFields = ({ commandLevel, levelHold, fact }: MemberView) => ({
  command_level: commandLevel ?? null,
  knows_command_level: levelHold?.supportedLevel ?? fact?.commandLevel ?? null,
  held_command_level: levelHold?.heldLevel ?? null,
});
