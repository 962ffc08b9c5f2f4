import { setReachable } from '../gossip/heartbeat.ts';
import { dropSource } from '../replication/sync-source.ts';
import { distantPast, type Replica } from '../state/replica.ts';
import type { StepContext } from '../state/step-context.ts';
import type { NodeId } from '../state/types.ts';
import { suspectLeader } from './rounds.ts';

/**
 * Handles a peer that reset its connection and refuses a new one, which normally means that its
 * process has exited. A firewall can cause the same symptom for a healthy leader. Its heartbeats
 * then still arrive by other routes, so a false alarm costs at most one failed pre-vote.
 */
export function onConnectionRefused(replica: Replica, step: StepContext, id: NodeId): void {
  const peer = replica.peers.get(id);
  if (peer === undefined) return;
  peer.confirmedAt = distantPast;
  setReachable(step, peer, false);
  if (replica.pulling.stream?.source === id) dropSource(replica, step, 'sourceSilent');
  if (replica.leader !== id || replica.role !== 'follower') return;
  suspectLeader(replica, step);
}
