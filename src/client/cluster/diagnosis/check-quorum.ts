import { conditionRegistry } from '../../../common/conditions/registry.ts';
import { describeWrongDirectory } from '../../../common/conditions/wrong-directory.ts';
import { quorumSize } from '../../../consensus/state/quorum.ts';
import type { ClusterView } from '../cluster-view.ts';
import {
  isEstablished,
  isReplaying,
  type MemberView,
  runsOnOtherDirectory,
} from '../member-view.ts';
import { findZoneProblems } from './check-zones.ts';
import { type Check, error, type Finding, warning } from './finding.ts';

/** Checks that there is a leader with a quorum, and that every member takes part. */
export const checkQuorum: Check = view => {
  const { leader, term, members, changes } = view;
  const voters = members.filter(({ standing }) => standing === 'voter');
  const following = voters.filter(({ isFollowing }) => isFollowing);
  return {
    findings: [
      ...findQuorumLoss(view, voters),
      ...findZoneProblems(members),
      ...members.flatMap(member => findMemberProblems(member, leader)),
      ...changes.map(change =>
        warning(
          'membershipPending',
          [],
          change,
          'Wait for the membership change, or start the server that it waits for. ' +
            '"gossip-raft member list" shows the progress.',
        ),
      ),
    ],
    summary:
      leader === undefined
        ? 'no leader'
        : `${leader} leads in term ${term} with ${following.length} of ${voters.length} voters`,
  };
};

function findQuorumLoss(
  { leader, members }: ClusterView,
  voters: readonly MemberView[],
): Finding[] {
  // Before the bootstrap, or if no server responds, the voters are unknown.
  const expected = voters.length > 0 ? voters : members;
  const needed = quorumSize(expected.length);
  const isAvailable = (member: MemberView): boolean =>
    leader === undefined ? member.reachable : member.isFollowing;
  const available = expected.filter(isAvailable).length;
  if (leader !== undefined && available >= needed) return [];
  const missing = expected.filter(member => !isAvailable(member)).map(({ id }) => id);
  const state = leader === undefined ? 'there is no reachable leader' : `${leader} has no quorum`;
  const cause = `${state}: ${available} of ${expected.length} voters are available, and a quorum is ${needed}`;
  const remedy =
    available < needed
      ? `Start or reconnect ${missing.join(', ')}. If a majority is lost for good, use ` +
        '"gossip-raft recover".'
      : 'An election takes a few seconds. If this persists, fix the other findings and read the ' +
        'server logs.';
  return [error('noQuorum', missing, cause, remedy)];
}

function findMemberProblems(member: MemberView, leader: string | undefined): Finding[] {
  const { id, reachable, standing, isFollowing, isRecovering, fact } = member;
  if (!reachable || standing === 'awaited') return [];
  if (standing === 'outside') {
    const remedy = `Start all listed servers, or add it with "gossip-raft member add ${id}".`;
    return [warning('notMember', [id], `${id} is running but is not a member`, remedy)];
  }
  if (runsOnOtherDirectory(member)) {
    const { cause, remedy } = describeWrongDirectory(id);
    return [error('wrongDataDirectory', [id], cause, remedy)];
  }
  if (isRecovering) {
    const cause = `${id} lost log entries and does not vote until it has caught up`;
    return [error('recovering', [id], cause, `Check the disk of ${id}. It recovers by itself.`)];
  }
  if (isReplaying(member) && !member.isDiskTooSmall) {
    const cause = `${id} is replaying the log, at entry ${fact?.applied}`;
    return [warning('replaying', [id], cause, conditionRegistry.replaying.remedy)];
  }
  if (leader === undefined || !isEstablished(standing) || isFollowing) return [];
  const cause = `${id} is partitioned from the leader ${leader}`;
  return [error('partitioned', [id], cause, `Restore the network between ${id} and its peers.`)];
}
