import type { ActiveCondition } from '../../common/conditions/condition.ts';
import { quorumSize } from '../../consensus/state/quorum.ts';
import {
  isEstablished,
  isReplaying,
  type MemberView,
  runsOnOtherDirectory,
} from './member-view.ts';

/** GREEN: healthy. YELLOW: available but degraded. RED: unavailable. */
export type Health = 'GREEN' | 'YELLOW' | 'RED';

export type HealthReport = {
  readonly health: Health;
  readonly reason: string;
  /** Number of additional voter failures that the cluster can tolerate. */
  readonly survives: number;
};

/**
 * The cluster is healthy if every configured member is reachable, has its role and follows the
 * leader. The quorum is assessed from the leader's view, because this client may be partitioned.
 */
export function assessHealth(
  members: readonly MemberView[],
  leader: string | undefined,
): HealthReport {
  const problems = members.flatMap(member =>
    findProblems(member, leader).map(text => ({ id: member.id, text })),
  );
  const reason = formatProblems(problems);
  if (leader === undefined) {
    return {
      health: 'RED',
      reason: joinReasons(describeMissingLeader(members), reason),
      survives: 0,
    };
  }
  const voters = members.filter(({ standing }) => standing === 'voter');
  const followingVoters = voters.filter(({ isFollowing }) => isFollowing);
  if (!hasQuorum(members)) {
    const text = `the leader ${leader} has no quorum`;
    return { health: 'RED', reason: joinReasons(text, reason), survives: 0 };
  }
  const isLeaderReplaying = members.some(({ id, fact }) => id === leader && fact?.isReplaying);
  const storingVoters = followingVoters.filter(({ fact }) => fact?.isDiskStalled !== true);
  if (isLeaderReplaying || storingVoters.length < quorumSize(voters.length)) {
    const text = `the leader ${leader} cannot complete writes`;
    return { health: 'RED', reason: joinReasons(text, reason), survives: 0 };
  }
  const healthyVoters = storingVoters.filter(isKnownToRun).filter(canTakeOver);
  const tolerableFailures = Math.max(0, healthyVoters.length - quorumSize(voters.length));
  if (problems.length > 0) return { health: 'YELLOW', reason, survives: tolerableFailures };
  const subject = describeServers(voters.length, members.length - voters.length);
  return { health: 'GREEN', reason: `${subject} healthy`, survives: tolerableFailures };
}

/** Whether a majority of the voters follows the leader. */
export function hasQuorum(members: readonly MemberView[]): boolean {
  const voters = members.filter(({ standing }) => standing === 'voter');
  return voters.filter(({ isFollowing }) => isFollowing).length >= quorumSize(voters.length);
}

/** Maximum number of conditions whose cause the reason states. */
const listedConditionsMax = 8;

/**
 * Lowers GREEN to YELLOW if there are conditions, and adds their causes. No condition makes health
 * RED: load balancers would then withhold the requests that remedy it.
 */
export function degradeHealth(
  { health, reason, survives }: HealthReport,
  conditions: readonly ActiveCondition[],
): HealthReport {
  const causes = conditions
    .filter(({ isAdvisory }) => !isAdvisory)
    .sort((a, b) => Number(b.severity === 'error') - Number(a.severity === 'error'))
    .map(({ cause }) => cause);
  if (causes.length === 0) return { health, reason, survives };
  const omitted = causes.splice(listedConditionsMax);
  const text = [...causes, ...(omitted.length > 0 ? [`and ${omitted.length} more`] : [])].join(
    '; ',
  );
  return health === 'GREEN'
    ? { health: 'YELLOW', reason: text, survives }
    : { health, reason: joinReasons(reason, text), survives };
}

function describeServers(voterCount: number, nonVoterCount: number): string {
  if (nonVoterCount === 0)
    return voterCount === 1 ? 'the server is' : `all ${voterCount} servers are`;
  return `${count(voterCount, 'voter')} and ${count(nonVoterCount, 'non-voter')} are`;
}

const count = (n: number, noun: string): string => `${n} ${noun}${n === 1 ? '' : 's'}`;

/** A slow server counts as following for longer, but may have stopped since its last gossip. */
const isKnownToRun = ({ reachable, ageMs, fact }: MemberView): boolean =>
  reachable || ageMs <= (fact?.timing.electionTimeoutMs ?? 0);

/** A voter adds fault tolerance only if it can vote, persist entries and serve as the leader. */
const canTakeOver = ({ isRecovering, isDiskFull, fact }: MemberView): boolean =>
  !isRecovering && !isDiskFull && fact?.isReplaying !== true;

/** Formats the cluster's health as a one-line summary. */
export function formatHealth({ health, reason, survives }: HealthReport): string {
  if (health === 'RED') return `RED: ${reason}`;
  const moreQualifier = health === 'YELLOW' ? 'more ' : '';
  if (survives === 0) return `${health}: ${reason}; no ${moreQualifier}server may fail`;
  const subject = health === 'YELLOW' ? count(survives, 'more server') : survives;
  return `${health}: ${reason}; ${subject} may fail`;
}

const joinReasons = (first: string, extraReason: string): string =>
  extraReason === '' ? first : `${first}; ${extraReason}`;

function describeMissingLeader(members: readonly MemberView[]): string {
  const follower = members.find(({ reachable, fact }) => reachable && fact?.leader !== undefined);
  const leader = members.find(({ id }) => id === follower?.fact?.leader);
  return leader === undefined || leader.reachable
    ? 'there is no leader'
    : `the leader ${leader.id} cannot be reached from here`;
}

/**
 * Lists a member's problems as phrases without a subject. The caller prepends the member's name.
 */
function findProblems(member: MemberView, leader: string | undefined): string[] {
  const { standing, address, isRecovering, fact } = member;
  if (standing === 'outside') return ['is not a member'];
  if (standing === 'unknown') return ['cannot be reached'];
  // A non-voter that is being removed does not affect health.
  if (member.isLeaving && standing !== 'voter') return [];
  const problems = [
    ...describeConnectivity(member, leader),
    ...(isRecovering ? ['is recovering lost log entries'] : []),
    ...describeDelay(member),
    ...(member.isDiskFull ? ['has a full disk and cannot accept writes as leader'] : []),
    ...describeCorruption(member),
    ...(member.machineProblems ?? []),
    ...(member.timingProblem === undefined ? [] : [member.timingProblem]),
  ];
  if (problems.length > 0 || isEstablished(standing)) return problems;
  if (standing !== 'awaited') return ['is catching up'];
  return [fact?.role === 'fresh' ? 'has not joined yet' : `has not started yet at ${address}`];
}

/** A lack of disk space also delays writes and the replay, but is reported by itself. */
const describeDelay = (member: MemberView): string[] => [
  ...(member.fact?.isDiskStalled === true && !member.isDiskFull ? ['has a stalled disk'] : []),
  ...(isReplaying(member) && !member.isDiskTooSmall ? ['is replaying the log'] : []),
];

/** Maximum number of corrupt files that are listed by name. */
const listedFilesMax = 3;

function describeCorruption({ damagedFiles }: MemberView): string[] {
  if (damagedFiles.length === 0) return [];
  const listedFiles = damagedFiles.slice(0, listedFilesMax).join(', ');
  const omittedCount = damagedFiles.length - listedFilesMax;
  const omittedSuffix = omittedCount > 0 ? ` and ${omittedCount} more` : '';
  return [`has corrupt files (${listedFiles}${omittedSuffix})`];
}

/** Reports a member that is unreachable, partitioned or not participating. */
function describeConnectivity(member: MemberView, leader: string | undefined): string[] {
  const { reachable, standing, isFollowing } = member;
  const isDisplaced = reachable ? runsOnOtherDirectory(member) : member.hasOtherDirectory === true;
  if (isDisplaced && standing !== 'awaited') {
    return ['is not participating (unexpected data directory)'];
  }
  if (standing === 'awaited') return [];
  if (!reachable) return [isFollowing ? 'cannot be reached from here' : 'cannot be reached'];
  const isPartitioned = leader !== undefined && isEstablished(standing) && !isFollowing;
  return isPartitioned ? [`is partitioned from the leader ${leader}`] : [];
}

/** Joins the problems into one message, grouping members that have the same problem. */
function formatProblems(
  problems: readonly { readonly id: string; readonly text: string }[],
): string {
  const idsByProblem = new Map<string, string[]>();
  for (const { id, text } of problems)
    idsByProblem.set(text, [...(idsByProblem.get(text) ?? []), id]);
  return [...idsByProblem]
    .map(([text, ids]) => `${listServers(ids)} ${ids.length === 1 ? text : pluralize(text)}`)
    .join('; ');
}

/** Maximum number of servers that one problem names. */
const listedServersMax = 8;

const listServers = (ids: readonly string[]): string =>
  ids.length > listedServersMax
    ? `${ids.slice(0, listedServersMax).join(', ')} and ${ids.length - listedServersMax} more`
    : ids.join(', ');

const pluralVerbs: Readonly<Record<string, string>> = {
  has: 'have',
  is: 'are',
};

/** Pluralizes the verb at the start of a problem description. */
const pluralize = (text: string): string => text.replace(/^\w+/, verb => pluralVerbs[verb] ?? verb);
