import type { ClusterEvent } from '../../common/events/cluster-event.ts';
import type { Replica } from './replica.ts';
import { emit, type StepContext } from './step-context.ts';

/**
 * Minimum time between two events of one type. A faulty peer can trigger one with every message.
 */
const throttleIntervalMs = 60_000;

/** Emits the event unless one of the same type was emitted within the last minute. */
export function emitThrottled(
  { lastEmittedAt }: Replica,
  step: StepContext,
  event: ClusterEvent,
): void {
  const emittedAt = lastEmittedAt.get(event.type);
  if (emittedAt !== undefined && step.now - emittedAt < throttleIntervalMs) return;
  lastEmittedAt.set(event.type, step.now);
  emit(step, event);
}
