import type { ClusterEvent } from '../../common/events/cluster-event.ts';
import type { Replica } from './replica.ts';
import { type Turn, tell } from './step-context.ts';

/**
 * A faulty peer can trigger the same event with every message, so these events are rate-limited.
 */
const intervalMs = 60_000;

/** Emits the event unless one of the same type was emitted within the last minute. */
export function tellRarely({ rarelyTold }: Replica, turn: Turn, event: ClusterEvent): void {
  const toldAt = rarelyTold.get(event.type);
  if (toldAt !== undefined && turn.now - toldAt < intervalMs) return;
  rarelyTold.set(event.type, turn.now);
  tell(turn, event);
}
