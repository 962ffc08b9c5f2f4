import type { PeerAddress } from '../../common/addresses.ts';
import { parseAddress, resolveMemberAddress } from '../../common/addresses.ts';
import type { View } from '../../consensus/index.ts';
import { findMember } from '../../consensus/state/quorum.ts';
import type { NodeId } from '../../consensus/state/types.ts';

/** Resolves peer addresses from the cluster membership and the configuration file. */
export function resolvePeerAddresses({ peers, newestConfig, identity }: View): PeerAddress[] {
  const listedAddresses = new Map(
    identity.listedServers.map(({ id, address }) => [id, parseAddress(address)]),
  );
  return peers.flatMap(id => {
    const member = findMember(newestConfig, id);
    const endpoint =
      member === undefined
        ? listedAddresses.get(id)
        : resolveMemberAddress(member, listedAddresses.get(id));
    return endpoint === undefined ? [] : [{ id, ...endpoint }];
  });
}

/** Marks the non-voters among `addresses`, which a client need not ask for the leader. */
export const markNonVoters = ({ newestConfig }: View, addresses: readonly PeerAddress[]) =>
  addresses.map(address => {
    const member = findMember(newestConfig, address.id as NodeId);
    return member?.staysNonVoter === true && !member.isVoter
      ? { ...address, isNonVoter: true }
      : address;
  });

/** Returns this server's new address if a membership change has moved it, or else undefined. */
export function findMovedAddress(
  { newestConfig, identity }: View,
  self: NodeId,
): string | undefined {
  const member = findMember(newestConfig, self);
  const hasMoved = member?.directoryId === identity.directoryId && member.hasMoved;
  return hasMoved ? member.address : undefined;
}
