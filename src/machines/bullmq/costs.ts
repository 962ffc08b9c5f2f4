import { cheapMaxRows } from '../../common/scheduling/cost-limiter.ts';
import { getState, type States } from '../contract/draft.ts';
import type { BullRetention } from '../jobs/bull/bull-fields.ts';
import { promotionsPerClaimMax } from '../jobs/bull/bull-lifecycle.ts';
import { jobsSlot } from '../jobs/state.ts';
import { countDelayedBefore } from './job-lists.ts';
import { evictionsPerJobMax } from './removal.ts';

/* The costs of the work that a worker's request does on other jobs. See `OperationRule.cost`. */

type WorkerRequest = { readonly queue: string; readonly atMs: number };

/** Counts the delayed jobs that become ready before a worker takes its next job. */
export function estimatePromotions({ queue, atMs }: WorkerRequest, states: States): number {
  const index = getState(states, jobsSlot).table.queue(queue);
  const first = index?.bull?.firstDelayed;
  if (first === undefined || first.startsAtMs > atMs) return 0;
  return Math.min(countDelayedBefore(index, atMs + 1), promotionsPerClaimMax);
}

/** Estimates the finished jobs that a retention rule removes when one more job finishes. */
export function estimateEvictions(
  { queue, atMs }: WorkerRequest,
  state: 'done' | 'dead',
  { count = Number.POSITIVE_INFINITY, ageMs }: BullRetention,
  states: States,
): number {
  const { table } = getState(states, jobsSlot);
  const finished = table.queue(queue)?.getJobs(state);
  // A count of 0 removes only the job itself.
  if (finished === undefined || count === 0) return 0;
  let evictions = Math.max(0, finished.size - count);
  if (ageMs !== undefined) {
    // No index counts jobs by age. If more than a few are too old, all may be.
    let oldCount = 0;
    for (const [, number] of finished.entries()) {
      const finishedAtMs = table.get(number)?.bull?.finishedAtMs ?? 0;
      if (oldCount > cheapMaxRows || finishedAtMs > atMs - ageMs) break;
      oldCount += 1;
    }
    evictions = Math.max(evictions, oldCount > cheapMaxRows ? finished.size : oldCount);
  }
  return Math.min(evictions, evictionsPerJobMax);
}
