import type { Replica } from '../state/replica.ts';
import type { Fact, NodeId } from '../state/types.ts';

/*
 * Zones and distances. Two servers that both have a `zone` are near each other if it is the same.
 * Otherwise the round-trip time decides.
 */

/** Servers without a `zone` that are closer than this count as being in the same one. */
const zoneRoundTripMs = 20;
/** Ends the growth of a path while sources form a cycle, or if a peer is wrong. */
const pathMaxMs = 60_000;

/** Compares the peer's `zone` with ours. Returns undefined unless both servers have one. */
export function sharesZone({ ownFact, facts }: Replica, peer: NodeId): boolean | undefined {
  const zone = facts.get(peer)?.fact.zone;
  return zone === undefined || ownFact.zone === undefined ? undefined : zone === ownFact.zone;
}

/** Returns the best estimate of the network's round-trip time, or undefined before any reply. */
function estimateRoundTripMs({ peers }: Replica, id: NodeId): number | undefined {
  const peer = peers.get(id);
  return peer?.baseRoundTripMs ?? (peer?.isReachable ? peer.roundTripMs : undefined);
}

/** Whether the peer is known to be in another zone. */
export function isDistant(replica: Replica, peer: NodeId): boolean {
  const isShared = sharesZone(replica, peer);
  if (isShared !== undefined) return !isShared;
  return (estimateRoundTripMs(replica, peer) ?? 0) >= zoneRoundTripMs;
}

/** Returns the round-trip time to another zone, and 0 within our zone or if it is unknown. */
export const getDistanceMs = (replica: Replica, peer: NodeId): number =>
  isDistant(replica, peer) ? (estimateRoundTripMs(replica, peer) ?? 0) : 0;

/** Returns the distance that the leader's entries travel to the server, which gossips it. */
export function getUpstreamMs(replica: Replica, { owner, pathMs }: Fact): number {
  const { leader } = replica;
  if (leader === undefined || owner === leader) return 0;
  // A server without a sync source is assumed to be as far from the leader as we are.
  return pathMs ?? getDistanceMs(replica, leader);
}

/** Returns the distance that the leader's entries would travel to us through the source. */
export const getPathMs = (replica: Replica, source: Fact): number =>
  getUpstreamMs(replica, source) + getDistanceMs(replica, source.owner);

/** Returns the length of the path through our sync source, if we have one. */
export function getOwnPathMs(replica: Replica): number | undefined {
  const { stream } = replica.pulling;
  const source = stream && replica.facts.get(stream.source)?.fact;
  return source && Math.min(pathMaxMs, Math.max(1, Math.round(getPathMs(replica, source))));
}

/** Whether entries would reach us clearly later through the source than from the leader. */
export function isDetour(replica: Replica, source: Fact): boolean {
  const { leader } = replica;
  const directMs = leader === undefined ? undefined : estimateRoundTripMs(replica, leader);
  return directMs !== undefined && getPathMs(replica, source) > directMs + zoneRoundTripMs;
}
