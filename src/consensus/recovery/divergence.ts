import { becomeFollower } from '../election/roles.ts';
import { broadcastHeartbeat } from '../gossip/heartbeat.ts';
import { lastPosition } from '../state/log.ts';
import type { Replica } from '../state/replica.ts';
import { emit, type StepContext } from '../state/step-context.ts';
import type { Divergence, NodeId } from '../state/types.ts';

/*
 * A diverged server is one whose replicated state differs from the majority's. The host detects
 * that and drives the repair. The positions in the server's log are still right, so it keeps voting
 * and acknowledging, and the cluster tolerates as many failures as before.
 */

/**
 * Records the divergence and ends any leadership or campaign (safety rule 12). There is no
 * leadership transfer, during which the leader would keep answering from its wrong state.
 */
export function onDiverged(replica: Replica, step: StepContext, divergence: Divergence): void {
  const wasLeader = replica.role === 'leader';
  replica.recovery.divergence = divergence;
  step.effects.push({ type: 'remember', what: { divergence } });
  becomeFollower(replica, step, 'diverged');
  if (replica.election.preVote === replica.identity.id) replica.election.preVote = undefined;
  // Followers shorten their election timeout once they see that the leader has stepped down.
  if (wasLeader) broadcastHeartbeat(replica, step);
}

/**
 * Whether a repair can begin. A log that ends in the leader's term is a prefix of the leader's, so
 * a peer will soon have a snapshot that covers all of it.
 */
export const canStartRepair = (replica: Replica): boolean =>
  replica.recovery.divergence !== undefined &&
  replica.pulling.fetchingFrom === undefined &&
  replica.leader !== undefined &&
  lastPosition(replica.log).term === replica.term;

/**
 * Stops pulling, so that the log stays as it is, and fetches a snapshot that covers all of it. The
 * log can then be discarded without losing an acknowledged entry (safety rule 14).
 */
export function startRepair(replica: Replica, step: StepContext, source: NodeId): void {
  if (!canStartRepair(replica)) return;
  replica.pulling.stream = undefined;
  replica.pulling.fetchingFrom = source;
  step.effects.push({ type: 'fetchSnapshot', source, replacesThrough: replica.log.lastIndex });
}

/**
 * Ends the divergence, after the host has verified the replaced state against the majority. Does
 * nothing until the old log is gone from the disk, where a restart would find it (safety rule 15).
 */
export function onRepaired(replica: Replica, step: StepContext, index: number): void {
  if (replica.recovery.divergence === undefined) return;
  if (replica.disk.persistedGeneration !== replica.log.generation) return;
  replica.recovery.divergence = undefined;
  step.effects.push({ type: 'remember', what: { divergence: undefined } });
  emit(step, { type: 'repairFinished', index });
}
