import { membersMax, votersMax } from '../../common/types.ts';
import { findMember, isDesiredVoter } from '../state/quorum.ts';
import type { Config, Member, MemberChange, NodeId } from '../state/types.ts';

/* Applies requested changes to a member list. Quorum checks are in reconfigure.ts. */

export type MemberChangeResult =
  | { readonly type: 'changed'; readonly members: readonly Member[] }
  | { readonly type: 'refused'; readonly problem: string };

/** Applies the changes, or refuses them. Returns the same array if they have no effect. */
export function applyMemberChanges(
  { members }: Config,
  changes: readonly MemberChange[],
  leader: NodeId,
): MemberChangeResult {
  const problem = checkReplacement(members, changes, leader);
  if (problem !== undefined) return { type: 'refused', problem };
  let newMembers = members;
  for (const change of changes) {
    if (change.type === 'setVoter' && !newMembers.some(({ id }) => id === change.id))
      return { type: 'refused', problem: `there is no member ${change.id}` };
    newMembers = applyChange(newMembers, change);
  }
  const listError = newMembers === members ? undefined : checkMemberList(newMembers);
  return listError === undefined
    ? { type: 'changed', members: newMembers }
    : { type: 'refused', problem: listError };
}

function checkReplacement(
  members: readonly Member[],
  changes: readonly MemberChange[],
  leader: NodeId,
): string | undefined {
  const replacements = changes.filter(({ type }) => type === 'replace');
  const [replacement] = replacements;
  if (replacement === undefined) return undefined;
  if (changes.length > 1)
    return 'replacing a data directory cannot be combined with other changes; request it separately';
  if (!members.some(({ id }) => id === replacement.id))
    return `there is no member ${replacement.id}`;
  return replacement.id === leader
    ? `cannot replace ${leader}: it is the leader, so its data directory is not lost`
    : undefined;
}

function applyChange(members: readonly Member[], change: MemberChange): readonly Member[] {
  const { id } = change;
  const member = members.find(other => other.id === id);
  switch (change.type) {
    case 'put':
      return putMember(members, member, change);
    case 'remove':
      if (member === undefined || member.isLeaving) return members;
      // The server never joined, so it can be dropped immediately.
      if (member.directoryId === undefined) return members.filter(other => other !== member);
      return members.map(other => (other === member ? { ...other, isLeaving: true } : other));
    case 'replace':
      if (member?.directoryId !== change.directoryId) return members;
      return members.map(other =>
        other === member ? { ...other, directoryId: undefined, isVoter: false } : other,
      );
    case 'setVoter':
      if (member === undefined || (member.staysNonVoter !== true) === change.isVoter)
        return members;
      return members.map(other => (other === member ? withVoting(other, change.isVoter) : other));
  }
}

/** Records whether the member should vote. The leader changes `isVoter` later, when that is safe. */
const withVoting = ({ staysNonVoter: _, ...member }: Member, shouldVote: boolean): Member =>
  shouldVote ? member : { ...member, staysNonVoter: true };

function putMember(
  members: readonly Member[],
  member: Member | undefined,
  { id, address }: Extract<MemberChange, { type: 'put' }>,
): readonly Member[] {
  if (member === undefined) {
    const learnerDefaults = { directoryId: undefined, isVoter: false, isLeaving: false };
    return [...members, { id, address, hasMoved: false, ...learnerDefaults }];
  }
  if (member.address === address && !member.isLeaving) return members;
  const hasMoved = member.hasMoved || member.address !== address;
  const updatedMember = { ...member, address, hasMoved, isLeaving: false };
  return members.map(other => (other === member ? updatedMember : other));
}

function checkMemberList(members: readonly Member[]): string | undefined {
  if (members.length > membersMax)
    return `a cluster has at most ${membersMax} members, but this change needs ${members.length}`;
  // A voter that is being demoted counts, because promotions happen first.
  const voters = members.filter(({ isVoter, staysNonVoter }) => isVoter || staysNonVoter !== true);
  if (voters.length > votersMax)
    return `a cluster has at most ${votersMax} voters, but this change needs ${voters.length}; add further servers as non-voters`;
  if (members.every(({ isLeaving }) => isLeaving))
    return 'cannot remove every server: no member would be left';
  if (!members.some(isDesiredVoter)) return 'no voter would be left; promote another member first';
  const idsByAddress = new Map<string, NodeId>();
  for (const { id, address } of members) {
    const existingId = idsByAddress.get(address);
    if (existingId !== undefined)
      return `${id} cannot use ${address}: the address belongs to ${existingId}`;
    idsByAddress.set(address, id);
  }
  return undefined;
}

/** Returns the servers that are voters in exactly one of the two configurations. */
export const diffVoters = (before: Config, after: Config): NodeId[] =>
  [...new Set([...before.members, ...after.members].map(({ id }) => id))].filter(id => {
    const [oldMember, newMember] = [findMember(before, id), findMember(after, id)];
    return (oldMember?.isVoter ?? false) !== (newMember?.isVoter ?? false);
  });
