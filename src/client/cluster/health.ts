import { quorumSize } from '../../consensus/state/quorum.ts';
import type { MemberView } from './member-view.ts';
import { quotaWarnings } from './memory-status.ts';

/** GREEN: healthy. YELLOW: available but degraded. RED: unavailable. */
export type Health = 'GREEN' | 'YELLOW' | 'RED';

export type Judgement = {
  readonly health: Health;
  readonly reason: string;
  /** Number of additional voter failures that the cluster can tolerate. */
  readonly survives: number;
};

/**
 * The cluster is healthy if every configured member is reachable, votes and follows the leader. The
 * quorum is assessed from the leader's view, because this client may itself be partitioned.
 */
export function judgeHealth(members: readonly MemberView[], leader: string | undefined): Judgement {
  const troubles = members.flatMap(member =>
    troublesOf(member, leader).map(text => ({ id: member.id, text })),
  );
  const reason = sentenceOf(troubles);
  if (leader === undefined) {
    return { health: 'RED', reason: joined(noLeader(members), reason), survives: 0 };
  }
  const voters = members.filter(({ standing }) => standing === 'voter');
  const following = voters.filter(({ isFollowing }) => isFollowing);
  if (following.length < quorumSize(voters.length)) {
    const text = `the leader ${leader} has no quorum`;
    return { health: 'RED', reason: joined(text, reason), survives: 0 };
  }
  const sound = following.filter(canVoteAndStore);
  const survives = Math.max(0, sound.length - quorumSize(voters.length));
  if (troubles.length > 0) return { health: 'YELLOW', reason, survives };
  const servers = voters.length === 1 ? 'the server is' : `all ${voters.length} servers are`;
  return { health: 'GREEN', reason: `${servers} healthy`, survives };
}

/** A voter adds fault tolerance only if it can both vote and persist entries. */
const canVoteAndStore = ({ isRecovering, isDiskFull, fact }: MemberView): boolean =>
  !isRecovering && !isDiskFull && fact?.isDiskStalled !== true;

/** Formats the cluster's health as a one-line summary. */
export function healthSentence({ health, reason, survives }: Judgement): string {
  if (health === 'RED') return `RED: ${reason}`;
  const more = health === 'YELLOW' ? 'more ' : '';
  if (survives === 0) return `${health}: ${reason}; no ${more}server may fail`;
  return `${health}: ${reason}; ${survives} ${more}may fail`;
}

const joined = (first: string, more: string): string => (more === '' ? first : `${first}; ${more}`);

function noLeader(members: readonly MemberView[]): string {
  const named = members.find(({ reachable, fact }) => reachable && fact?.leader !== undefined);
  const leader = members.find(({ id }) => id === named?.fact?.leader);
  return leader === undefined || leader.reachable
    ? 'there is no leader'
    : `the leader ${leader.id} cannot be reached from here`;
}

/** Lists a member's problems, each worded to follow the member's name. */
function troublesOf(member: MemberView, leader: string | undefined): string[] {
  const { standing, address, isRecovering, fact } = member;
  if (standing === 'outside') return ['is not a member'];
  if (standing === 'unknown') return ['cannot be reached'];
  // A non-voter that is being removed does not affect health.
  if (member.isLeaving && standing !== 'voter') return [];
  const inWay = [
    ...absence(member, leader),
    ...(isRecovering ? ['is recovering lost log entries'] : []),
    ...(fact?.isDiskStalled === true ? ['has a stalled disk'] : []),
    ...(member.isDiskFull ? ['has a full disk and cannot accept writes as leader'] : []),
    ...damageOf(member),
    ...quotaWarnings(member.figures),
    ...(member.timingProblem === undefined ? [] : [member.timingProblem]),
  ];
  if (inWay.length > 0 || standing === 'voter') return inWay;
  return [standing === 'awaited' ? `has not started yet at ${address}` : 'is catching up'];
}

/** Maximum number of corrupt files that are listed by name. */
const namedFilesMax = 3;

function damageOf({ damagedFiles }: MemberView): string[] {
  if (damagedFiles.length === 0) return [];
  const named = damagedFiles.slice(0, namedFilesMax).join(', ');
  const more = damagedFiles.length - namedFilesMax;
  const rest = more > 0 ? ` and ${more} more` : '';
  return [`has corrupt files (${named}${rest})`];
}

/** Reports a member that is unreachable, partitioned or not participating. */
function absence(member: MemberView, leader: string | undefined): string[] {
  const { reachable, standing, isFollowing, fact } = member;
  if (reachable && fact?.role === 'fresh' && standing !== 'awaited') {
    return ['is not participating (unexpected data directory)'];
  }
  if (standing === 'awaited') return [];
  if (!reachable) return [isFollowing ? 'cannot be reached from here' : 'cannot be reached'];
  const isCutOff = leader !== undefined && standing === 'voter' && !isFollowing;
  return isCutOff ? [`is partitioned from the leader ${leader}`] : [];
}

/** Joins the problems into one message, grouping members that have the same problem. */
function sentenceOf(troubles: readonly { readonly id: string; readonly text: string }[]): string {
  const names = new Map<string, string[]>();
  for (const { id, text } of troubles) names.set(text, [...(names.get(text) ?? []), id]);
  return [...names]
    .map(([text, ids]) => `${ids.join(', ')} ${ids.length === 1 ? text : pluralOf(text)}`)
    .join('; ');
}

const plurals: Readonly<Record<string, string>> = {
  has: 'have',
  is: 'are',
};

/** Pluralizes the verb at the start of a problem description. */
const pluralOf = (text: string): string => text.replace(/^\w+/, verb => plurals[verb] ?? verb);
