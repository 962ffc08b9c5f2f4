import { horizonOf, staleMsOf } from '../reads/bounded-staleness.ts';
import { noPosition } from '../state/position.ts';
import type { Replica } from '../state/replica.ts';
import type { Peer } from '../state/replica-state.ts';
import { send, type Turn, tell } from '../state/step-context.ts';
import type { Heartbeat, HeartbeatReply, NodeId } from '../state/types.ts';

/** Weight of a new sample in the moving average of the round-trip time. */
const smoothing = 0.2;

/** Sends a heartbeat. Its envelope carries the gossip. */
export function greet(turn: Turn, peer: NodeId): void {
  send(turn, peer, { type: 'heartbeat', probeMs: turn.now });
}

/** Sends a heartbeat to every peer now, so that a change need not wait for the next interval. */
export function greetAll({ peers }: Replica, turn: Turn): void {
  for (const peer of peers.keys()) greet(turn, peer);
}

export function onHeartbeat(
  replica: Replica,
  turn: Turn,
  from: NodeId,
  { probeMs }: Heartbeat,
): void {
  const horizon = horizonOf(replica);
  const staleMs = horizon === undefined ? undefined : staleMsOf(replica, horizon, turn.now);
  const upTo = horizon?.upTo ?? noPosition;
  send(turn, from, { type: 'heartbeatReply', probeMs, staleMs, upTo });
}

/**
 * Updates the round-trip time and marks the link as up. Only a reply proves that it works both
 * ways.
 */
export function onHeartbeatReply(turn: Turn, peer: Peer, { probeMs }: HeartbeatReply): void {
  const roundTripMs = turn.now - probeMs;
  if (!(roundTripMs >= 0)) return;
  peer.roundTripMs = peer.isReached
    ? peer.roundTripMs + smoothing * (roundTripMs - peer.roundTripMs)
    : roundTripMs;
  peer.confirmedAt = turn.now;
  reach(turn, peer, true);
}

export function reach(turn: Turn, peer: Peer, isReached: boolean): void {
  if (peer.isReached === isReached) return;
  peer.isReached = isReached;
  tell(turn, { type: isReached ? 'peerReached' : 'peerLost', peer: peer.id });
}

/** Resends all gossip on a new connection, because messages on the old one may have been lost. */
export function onConnected(replica: Replica, turn: Turn, id: NodeId): void {
  const peer = replica.peers.get(id);
  if (peer === undefined) return;
  peer.told.clear();
  // The peer may have restarted from a rolled-back data directory.
  peer.hasShownItself = false;
  peer.reportedAt = undefined;
  greet(turn, id);
}
