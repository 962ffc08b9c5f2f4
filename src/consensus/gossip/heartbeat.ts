import { getFreshnessBound, getStalenessMs } from '../reads/bounded-staleness.ts';
import { noPosition } from '../state/position.ts';
import { distantPast, isLinkUp, linkTimeoutMs, type Replica } from '../state/replica.ts';
import type { Peer } from '../state/replica-state.ts';
import { emit, type StepContext, send } from '../state/step-context.ts';
import type { Heartbeat, HeartbeatReply, MonotonicMs, NodeId } from '../state/types.ts';
import { chooseContacts, getLeaderContacts, takeLeaderKeepalive } from './contacts.ts';
import { shouldAwaitReply } from './local-health.ts';
import { recordRoundTrip } from './round-trip.ts';

/** Sends a heartbeat. The gossip is attached later, as it is to every message. */
export function sendHeartbeat(step: StepContext, peer: NodeId): void {
  send(step, peer, { type: 'heartbeat', probeMs: step.now });
}

/** Sends the leader's heartbeats now, so that a change need not wait for the next interval. */
export function broadcastHeartbeat(replica: Replica, step: StepContext): void {
  for (const peer of getLeaderContacts(replica, step.now)) sendHeartbeat(step, peer);
}

/** Sends the heartbeats of one interval, and notes which of their receivers stopped responding. */
export function probeContacts(replica: Replica, step: StepContext): void {
  const contacts = chooseContacts(replica, step.now);
  const keepaliveTarget = takeLeaderKeepalive(replica, step.now);
  for (const peer of replica.peers.values()) {
    const isContact = contacts.has(peer.id);
    // Judge the last interval before ending it: a contact is replaced because it has timed out.
    if (isUnresponsive(replica, peer, step.now)) {
      peer.failedAt = step.now;
      setReachable(step, peer, false);
    }
    peer.probedSince = isContact ? (peer.probedSince ?? step.now) : undefined;
    const isDue = isContact || peer.id === keepaliveTarget;
    if (!isDue || shouldAwaitReply(replica, peer, step.now)) continue;
    peer.probedAt = step.now;
    sendHeartbeat(step, peer.id);
  }
}

/**
 * Whether the peer has been sent heartbeats for long enough, but has not replied. The first reply
 * may take longer, because a connection must be opened.
 */
export function isUnresponsive(replica: Replica, peer: Peer, now: MonotonicMs): boolean {
  const { probedSince, confirmedAt } = peer;
  if (probedSince === undefined || isLinkUp(replica, peer.id, now)) return false;
  const firstReplyTimeoutMs = 2 * linkTimeoutMs(replica.timings);
  return confirmedAt >= probedSince || now - probedSince >= firstReplyTimeoutMs;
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
export function onHeartbeatReply(
  replica: Replica,
  step: StepContext,
  peer: Peer,
  { probeMs }: HeartbeatReply,
): void {
  const roundTripMs = step.now - probeMs;
  if (!(roundTripMs >= 0)) return;
  recordRoundTrip(replica, peer, roundTripMs);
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
  peer.digestSentAt = distantPast;
  // The peer may have restarted from a rolled-back data directory.
  peer.isRollbackChecked = false;
  sendHeartbeat(step, id);
}
