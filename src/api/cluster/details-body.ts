import type { ClusterView } from '../../client/cluster/cluster-view.ts';
import type { MemberView } from '../../client/cluster/member-view.ts';
import { latencyBoundsMs, leaderHistoryMax } from '../../common/types.ts';

/* The fields that `details=true` adds to `GET /v1/cluster`. */

type Telemetry = NonNullable<MemberView['telemetry']>;

export function toClusterDetails({ members, leader, gossipTimeoutMs }: ClusterView) {
  const reachable = members.filter(member => member.reachable);
  const timing = (reachable.find(({ id }) => id === leader) ?? reachable[0])?.fact?.timing;
  return {
    election_timeout_ms: timing?.electionTimeoutMs ?? null,
    heartbeat_interval_ms: timing?.heartbeatIntervalMs ?? null,
    gossip_timeout_ms: gossipTimeoutMs ?? null,
    leaders: mergeLeaders(members),
  };
}

/** Lists the leader of each term, oldest first, with the earliest time that any server saw it. */
function mergeLeaders(members: readonly MemberView[]) {
  const reports = members
    .flatMap(({ telemetry }) => telemetry?.leaders ?? [])
    .sort((a, b) => a.term - b.term || a.sinceWallMs - b.sinceWallMs);
  return reports
    .filter(({ term }, index) => reports[index - 1]?.term !== term)
    .slice(-leaderHistoryMax)
    .map(({ term, leader, sinceWallMs }) => ({
      term,
      leader,
      since: new Date(sinceWallMs).toISOString(),
      transfer: reports.find(report => report.term === term && report.transfer)?.transfer ?? null,
    }));
}

export function toMemberDetails({ telemetry, counters }: MemberView) {
  if (telemetry === undefined || counters === undefined) {
    return { sync_reason: null, gossip: null, totals: null, latency: null };
  }
  const { leaseReads, quorumReads, boundedReads, localReads } = counters;
  return {
    sync_reason: telemetry.syncReason || null,
    gossip: telemetry.links.map(({ peer, factAgeMs, isUp, isUnprobed, roundTripMs }) => ({
      server: peer,
      age_ms: Math.round(factAgeMs),
      direct: isUp,
      probed: isUp || !isUnprobed,
      round_trip_ms: isUp ? Math.round(100 * roundTripMs) / 100 : null,
    })),
    totals: {
      writes: telemetry.writes,
      reads: leaseReads + quorumReads + boundedReads + localReads,
    },
    latency: {
      disk_sync: sumHistograms([telemetry.diskSync]),
      replication: sumHistograms(Object.values(telemetry.replication)),
      commit: sumHistograms([telemetry.commit]),
      apply: sumHistograms([telemetry.apply]),
    },
  };
}

const sumHistograms = (histograms: readonly Telemetry['commit'][]) => ({
  bounds_ms: latencyBoundsMs,
  counts: Array.from({ length: latencyBoundsMs.length + 1 }, (_, bucket) =>
    histograms.reduce((sum, histogram) => sum + (histogram?.counts[bucket] ?? 0), 0),
  ),
});
