import { memberOf } from '../state/quorum.ts';
import type { Config, Member, MemberChange, NodeId } from '../state/types.ts';

/* Applies requested changes to a member list. Quorum checks are in reconfigure.ts. */

/** Every server gossips every member's fact, which becomes too expensive in larger clusters. */
const membersMax = 31;

export type Changed =
  | { readonly type: 'changed'; readonly members: readonly Member[] }
  | { readonly type: 'refused'; readonly problem: string };

/** Applies the changes, or refuses them. Returns the same array if they have no effect. */
export function changedMembers(
  { members }: Config,
  changes: readonly MemberChange[],
  leader: NodeId,
): Changed {
  const problem = problemOf(members, changes, leader);
  if (problem !== undefined) return { type: 'refused', problem };
  let changed = members;
  for (const change of changes) changed = applied(changed, change);
  const invalid = changed === members ? undefined : problemOfList(changed);
  return invalid === undefined
    ? { type: 'changed', members: changed }
    : { type: 'refused', problem: invalid };
}

function problemOf(
  members: readonly Member[],
  changes: readonly MemberChange[],
  leader: NodeId,
): string | undefined {
  const replaced = changes.filter(({ type }) => type === 'replace');
  const [first] = replaced;
  if (first === undefined) return undefined;
  if (changes.length > 1)
    return 'a replacement removes a voter and cannot be combined with other changes';
  if (!members.some(({ id }) => id === first.id)) return `there is no member ${first.id}`;
  return first.id === leader
    ? `cannot replace ${leader}: it is the leader, so its data directory is not lost`
    : undefined;
}

function applied(members: readonly Member[], change: MemberChange): readonly Member[] {
  const { id } = change;
  const member = members.find(other => other.id === id);
  switch (change.type) {
    case 'put':
      return put(members, member, change);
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
  }
}

function put(
  members: readonly Member[],
  member: Member | undefined,
  { id, address }: Extract<MemberChange, { type: 'put' }>,
): readonly Member[] {
  if (member === undefined) {
    const newcomer = { directoryId: undefined, isVoter: false, isLeaving: false };
    return [...members, { id, address, hasMoved: false, ...newcomer }];
  }
  if (member.address === address && !member.isLeaving) return members;
  const hasMoved = member.hasMoved || member.address !== address;
  const kept = { ...member, address, hasMoved, isLeaving: false };
  return members.map(other => (other === member ? kept : other));
}

function problemOfList(members: readonly Member[]): string | undefined {
  if (members.length > membersMax) return `a cluster has at most ${membersMax} members`;
  if (members.every(({ isLeaving }) => isLeaving)) return 'no member would be left';
  const users = new Map<string, NodeId>();
  for (const { id, address } of members) {
    const other = users.get(address);
    if (other !== undefined) return `${id} cannot use ${address}: the address belongs to ${other}`;
    users.set(address, id);
  }
  return undefined;
}

/** Returns the servers that are voters in exactly one of the two configurations. */
export const voterDifference = (before: Config, after: Config): NodeId[] =>
  [...new Set([...before.members, ...after.members].map(({ id }) => id))].filter(id => {
    const [old, young] = [memberOf(before, id), memberOf(after, id)];
    return (old?.isVoter ?? false) !== (young?.isVoter ?? false);
  });
