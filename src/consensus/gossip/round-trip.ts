import { getPeerNeedMs, type Replica } from '../state/replica.ts';
import type { Peer } from '../state/replica-state.ts';
import { isOverloaded } from './local-health.ts';

/*
 * A round trip consists of the network's delay and the backlog of both servers. The smoothed time
 * includes the backlog, and sets timeouts. The base time estimates the distance alone.
 */

/** Weight of a new sample in the moving average of the round-trip time. */
const smoothingFactor = 0.2;
/** The base round-trip time falls at once but rises this slowly, so that load does not count. */
const baseRiseFactor = 0.002;
/** A backlog varies and a longer route does not, so this many steady samples replace the base. */
const steadySamplesMin = 15;
/** A steady sample differs from the moving average by at most this fraction. */
const steadyDeviationMax = 0.2;

/** Updates the peer's smoothed and base round-trip times with one sample. */
export function recordRoundTrip(replica: Replica, peer: Peer, sampleMs: number): void {
  const deviationMs = sampleMs - peer.roundTripMs;
  peer.roundTripMs = peer.isReachable ? peer.roundTripMs + smoothingFactor * deviationMs : sampleMs;
  const hasBacklog = isOverloaded(replica) || getPeerNeedMs(replica, peer.id) > 0;
  const isSteady = !hasBacklog && Math.abs(deviationMs) <= steadyDeviationMax * sampleMs;
  peer.steadySampleCount = isSteady ? peer.steadySampleCount + 1 : 0;
  // Our own backlog would make a new neighbour look as if it were in another zone.
  if (peer.baseRoundTripMs === undefined && isOverloaded(replica)) return;
  const baseMs = Math.min(peer.baseRoundTripMs ?? sampleMs, sampleMs);
  if (hasBacklog) peer.baseRoundTripMs = baseMs;
  else if (peer.steadySampleCount === steadySamplesMin) peer.baseRoundTripMs = sampleMs;
  else peer.baseRoundTripMs = baseMs + baseRiseFactor * (sampleMs - baseMs);
}
