import type { PeerAddress } from '../../common/addresses.ts';
import { parseAddress, placeOf } from '../../common/addresses.ts';
import type { View } from '../../consensus/index.ts';
import { memberOf } from '../../consensus/state/quorum.ts';
import type { NodeId } from '../../consensus/state/types.ts';

/** Resolves peer addresses from the cluster membership and the configuration file. */
export function peerAddresses({ peers, newestConfig, identity }: View): PeerAddress[] {
  const listed = new Map(
    identity.listedServers.map(({ id, address }) => [id, parseAddress(address)]),
  );
  return peers.flatMap(id => {
    const member = memberOf(newestConfig, id);
    const place = member === undefined ? listed.get(id) : placeOf(member, listed.get(id));
    return place === undefined ? [] : [{ id, ...place }];
  });
}

/** Returns the address that a membership change has moved this server to, if any. */
export function movedAddress({ newestConfig, identity }: View, self: NodeId): string | undefined {
  const member = memberOf(newestConfig, self);
  const isOurs = member?.directoryId === identity.directoryId && member.hasMoved;
  return isOurs ? member.address : undefined;
}
