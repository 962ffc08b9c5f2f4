import type { JobRecord } from '../jobs/job.ts';
import type { Scheduler } from './records.ts';
import { type BullmqState, toRefKey } from './state.ts';

export const toScheduledJobId = (schedulerId: string, atMs: number): string =>
  `repeat:${schedulerId}:${atMs}`;

/** Returns the scheduler whose newest job this is. Removing that job would stop the scheduler. */
export function findOwningScheduler(
  { schedulers }: BullmqState,
  { queue, bull }: JobRecord,
): Scheduler | undefined {
  const id = bull?.spec.scheduler?.id;
  const scheduler = id === undefined ? undefined : schedulers.get(toRefKey({ queue, id }));
  const newestId = scheduler && toScheduledJobId(scheduler.id, scheduler.nextAtMs);
  return newestId === bull?.spec.id ? scheduler : undefined;
}
