import { formatAddress } from '../../common/addresses.ts';
import type { ConditionCode } from '../../common/conditions/registry.ts';
import type { Timing } from '../../common/types.ts';
import {
  getGossipTimeoutMs,
  isLargeCluster,
  isVoterOrLearner,
} from '../../consensus/state/topology.ts';
import type { Config, Fact, GossipEntry, Member } from '../../consensus/state/types.ts';
import type { ServerDescription } from '../cluster-client.ts';
import type { ServerAddress } from '../connection/server-connection.ts';

export type MembershipStatus =
  | 'voter'
  /** Replicates the log and is configured not to vote. */
  | 'nonVoter'
  /** Replicates the log and becomes a voter once it has caught up. */
  | 'learner'
  /** Was added to the cluster but has not connected yet. */
  | 'awaited'
  /** Is listed in the configuration file but is not a member. */
  | 'outside'
  /** Is unreachable, and no reachable server knows the membership. */
  | 'unknown';

/** Whether the member has joined and has the role that it keeps. */
export const isEstablished = (standing: MembershipStatus): boolean =>
  standing === 'voter' || standing === 'nonVoter';

export type MemberView = {
  readonly id: string;
  /** `host:port` */
  readonly address: string;
  readonly reachable: boolean;
  readonly standing: MembershipStatus;
  /** The server is the leader, or recently acknowledged one of the leader's heartbeat rounds. */
  readonly isFollowing: boolean;
  /** The server lost log entries and does not vote until it has recovered them. */
  readonly isRecovering: boolean;
  readonly damagedFiles: readonly string[];
  readonly missingEntries?: ServerDescription['missingEntries'];
  readonly isDiskFull: boolean;
  /** The server has no disk space to catch up. */
  readonly isDiskTooSmall?: boolean;
  readonly diskSpace?: ServerDescription['diskSpace'];
  readonly security?: ServerDescription['security'];
  /** A server has refused this one because its certificate is revoked. */
  readonly hasRevokedCertificate?: boolean;
  /** A peer has seen this server run with another data directory than the registered one. */
  readonly hasOtherDirectory?: boolean;
  /** The data directory with which the server is registered. */
  readonly directoryId?: string | undefined;
  readonly telemetry?: ServerDescription['telemetry'];
  readonly machineProblems?: ServerDescription['machineProblems'] | undefined;
  /** Describes how the server's timing settings differ from the leader's. */
  readonly timingProblem: string | undefined;
  /** The server will be removed as soon as that is safe. */
  readonly isLeaving: boolean;
  /** The server is configured not to vote. If it is still a voter, it is being demoted. */
  readonly staysNonVoter?: boolean;
  readonly fact: Fact | undefined;
  /**
   * Age in milliseconds of the server's gossiped status (`fact`); 0 if the server responded
   * directly.
   */
  readonly ageMs: number;
  /** Activity counters since the server started; undefined if it is unreachable. */
  readonly counters: ServerDescription['counters'];
  /** Time left on the leader lease; 0 if the server is not the leader. */
  readonly leaseRemainingMs: number;
  readonly electionTimeoutMs?: number | undefined;
  /** Software version; undefined if the server is unreachable. */
  readonly version: string | undefined;
  /** The cluster's feature level according to this server; undefined if it is unreachable. */
  readonly commandLevel: number | undefined;
  readonly levelHold?: ServerDescription['levelHold'];
  /** State machine metrics; empty if the server is unreachable. */
  readonly figures: ServerDescription['figures'];
};

/** Whether a member that would otherwise be ready has yet to apply the leader's entries. */
export const isReplaying = ({ standing, isFollowing, isRecovering, fact }: MemberView): boolean =>
  isEstablished(standing) && isFollowing && !isRecovering && fact?.isReplaying === true;

/** A member that was just admitted is `fresh` too, until the configuration reaches it. */
export const runsOnOtherDirectory = ({ fact, directoryId }: MemberView): boolean =>
  fact?.role === 'fresh' && fact.directoryId !== directoryId;

/** Returns how long a server may be silent. Either of the two may have asked for more time. */
const getTimeoutMs = (leader: Fact, { neededTimeoutMs = 0 }: Fact): number =>
  Math.max(leader.neededTimeoutMs ?? leader.timing.electionTimeoutMs, neededTimeoutMs);

/** Builds a member's status from its own response and from the other servers' gossip. */
export function buildMemberView(
  { id, ...endpoint }: ServerAddress,
  config: Config | undefined,
  descriptions: readonly ServerDescription[],
  leader: ServerDescription | undefined,
): MemberView {
  const description = descriptions.find(({ server }) => server === id);
  const entry = description?.facts[0] ?? findNewestGossip(id, descriptions);
  const member = config?.members.find(candidate => candidate.id === id);
  const isReported = (wanted: ConditionCode): boolean =>
    descriptions.some(({ conditions }) =>
      conditions.some(({ code, servers }) => code === wanted && servers.includes(id)),
    );
  return {
    id,
    address: formatAddress(endpoint.advertised ?? endpoint),
    reachable: description !== undefined,
    standing:
      config === undefined && description === undefined ? 'unknown' : getMembershipStatus(member),
    isFollowing: assessFollowing(id, config, description, leader),
    isRecovering: description?.isRecovering ?? false,
    damagedFiles: description?.damagedFiles ?? [],
    missingEntries: description?.missingEntries,
    isDiskFull: description?.isDiskFull ?? false,
    isDiskTooSmall: description?.conditions.some(({ code }) => code === 'diskTooSmall') ?? false,
    diskSpace: description?.diskSpace,
    security: description?.security,
    hasRevokedCertificate: isReported('certificateRevoked'),
    hasOtherDirectory: isReported('wrongDataDirectory'),
    directoryId: member?.directoryId,
    telemetry: description?.telemetry,
    machineProblems: description?.machineProblems,
    timingProblem: describeTimingMismatch(
      description?.facts[0]?.fact.timing,
      leader?.facts[0]?.fact.timing,
    ),
    isLeaving: member?.isLeaving ?? false,
    staysNonVoter: member?.staysNonVoter ?? false,
    fact: entry?.fact,
    ageMs: description === undefined ? Math.round(entry?.ageMs ?? 0) : 0,
    counters: description?.counters,
    leaseRemainingMs: description?.leaseRemainingMs ?? 0,
    electionTimeoutMs: description?.electionTimeoutMs,
    version: description?.version || undefined,
    commandLevel: description?.commandLevel,
    levelHold: description?.levelHold,
    figures: description?.figures ?? [],
  };
}

function getMembershipStatus(member: Member | undefined): MembershipStatus {
  if (member === undefined) return 'outside';
  if (member.isVoter) return 'voter';
  if (member.directoryId === undefined) return 'awaited';
  return member.staysNonVoter === true ? 'nonVoter' : 'learner';
}

/** Whether the server acknowledged a heartbeat round of the leader within the election timeout. */
function isFollowing(id: string, leader: ServerDescription | undefined): boolean {
  if (leader === undefined) return false;
  if (leader.server === id) return true;
  const [leaderEntry] = leader.facts;
  const entry = leader.facts.find(({ fact }) => fact.owner === id);
  if (leaderEntry === undefined || entry === undefined) return false;
  const { fact, ageMs } = entry;
  if (fact.term !== leaderEntry.fact.term) return false;
  // A server that has just voted has not seen a heartbeat round of the new term yet.
  const lastRoundAgeMs = fact.seen.term === leaderEntry.fact.term ? fact.seenAgeMs : 0;
  return ageMs + lastRoundAgeMs <= getTimeoutMs(leaderEntry.fact, fact);
}

function assessFollowing(
  id: string,
  config: Config | undefined,
  description: ServerDescription | undefined,
  leader: ServerDescription | undefined,
): boolean {
  // The leader's gossip can still be that of the server's previous data directory.
  if (description?.facts[0]?.fact.role === 'fresh') return false;
  const members = config?.members ?? [];
  const isNonVoter = members.some(member => member.id === id && !isVoterOrLearner(member));
  return isNonVoter && isLargeCluster(members.length)
    ? isNonVoterFollowing(description ?? leader, id, leader, members.length)
    : isFollowing(id, leader);
}

/**
 * Whether a non-voter of a large cluster receives the leader's rounds. The leader learns that only
 * through slow gossip, so the `witness` is the non-voter itself if it responded.
 */
function isNonVoterFollowing(
  witness: ServerDescription | undefined,
  id: string,
  leader: ServerDescription | undefined,
  memberCount: number,
): boolean {
  const leaderFact = leader?.facts[0]?.fact;
  const entry = witness?.facts.find(({ fact }) => fact.owner === id);
  if (leaderFact === undefined || entry === undefined) return false;
  const { fact, ageMs } = entry;
  const timing = { ...leaderFact.timing, electionTimeoutMs: getTimeoutMs(leaderFact, fact) };
  const hasRecentRound =
    fact.seen.term === leaderFact.term && fact.seenAgeMs <= timing.electionTimeoutMs;
  return hasRecentRound && ageMs <= getGossipTimeoutMs(timing, memberCount);
}

const findNewestGossip = (
  id: string,
  descriptions: readonly ServerDescription[],
): GossipEntry | undefined =>
  descriptions
    .flatMap(({ facts }) => facts.filter(({ fact }) => fact.owner === id))
    .sort((a, b) => a.ageMs - b.ageMs)[0];

/** Describes timing settings that differ from the leader's, which can reduce availability. */
function describeTimingMismatch(
  timing: Timing | undefined,
  leaderTiming: Timing | undefined,
): string | undefined {
  if (timing === undefined || leaderTiming === undefined) return undefined;
  const differingSettings = timingNames.filter(name => timing[name] !== leaderTiming[name]);
  if (differingSettings.length === 0) return undefined;
  const mismatches = differingSettings.map(
    name => `${name} ${timing[name]} instead of ${leaderTiming[name]}`,
  );
  return `has different timing settings from the leader (${mismatches.join(', ')})`;
}

const timingNames = ['heartbeatIntervalMs', 'electionTimeoutMs', 'leaseMs'] as const;
