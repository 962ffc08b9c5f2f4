import { getFreshnessBound, getStalenessMs } from '../reads/bounded-staleness.ts';
import { noPosition } from '../state/position.ts';
import type { Replica } from '../state/replica.ts';
import type { Peer } from '../state/replica-state.ts';
import { emit, type StepContext, send } from '../state/step-context.ts';
import type { Heartbeat, HeartbeatReply, NodeId } from '../state/types.ts';

/** Weight of a new sample in the moving average of the round-trip time. */
const rttSmoothingFactor = 0.2;

/** Sends a heartbeat. The gossip is attached later, as it is to every message. */
export function sendHeartbeat(step: StepContext, peer: NodeId): void {
  send(step, peer, { type: 'heartbeat', probeMs: step.now });
}

/** Sends a heartbeat to every peer now, so that a change need not wait for the next interval. */
export function broadcastHeartbeat({ peers }: Replica, step: StepContext): void {
  for (const peer of peers.keys()) sendHeartbeat(step, peer);
}

export function onHeartbeat(
  replica: Replica,
  step: StepContext,
  from: NodeId,
  { probeMs }: Heartbeat,
): void {
  const horizon = getFreshnessBound(replica);
  const staleMs = horizon === undefined ? undefined : getStalenessMs(replica, horizon, step.now);
  const upTo = horizon?.upTo ?? noPosition;
  send(step, from, { type: 'heartbeatReply', probeMs, staleMs, upTo });
}

/**
 * Updates the round-trip time and marks the link as up. Only a reply proves that it works both
 * ways.
 */
export function onHeartbeatReply(step: StepContext, peer: Peer, { probeMs }: HeartbeatReply): void {
  const roundTripMs = step.now - probeMs;
  if (!(roundTripMs >= 0)) return;
  peer.roundTripMs = peer.isReachable
    ? peer.roundTripMs + rttSmoothingFactor * (roundTripMs - peer.roundTripMs)
    : roundTripMs;
  peer.confirmedAt = step.now;
  setReachable(step, peer, true);
}

export function setReachable(step: StepContext, peer: Peer, isReachable: boolean): void {
  if (peer.isReachable === isReachable) return;
  peer.isReachable = isReachable;
  emit(step, { type: isReachable ? 'peerReached' : 'peerLost', peer: peer.id });
}

/** Resends all gossip on a new connection, because messages on the old one may have been lost. */
export function onConnected(replica: Replica, step: StepContext, id: NodeId): void {
  const peer = replica.peers.get(id);
  if (peer === undefined) return;
  peer.sentFacts.clear();
  // The peer may have restarted from a rolled-back data directory.
  peer.isRollbackChecked = false;
  peer.reportedAt = undefined;
  sendHeartbeat(step, id);
}
