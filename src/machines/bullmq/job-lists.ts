import { toSortable } from '../../common/collections/expiring-map.ts';
import { PersistentMap } from '../../common/collections/persistent-map.ts';
import type { RadixMap } from '../../common/collections/radix-map.ts';
import type { DelayedJob } from '../jobs/bull-index.ts';
import { firstPrioritizedRank, isBullDelayed, toFrontRank } from '../jobs/bull-job.ts';
import type { JobRecord, JobState } from '../jobs/job.ts';
import type { JobTable } from '../jobs/job-table.ts';
import type { QueueIndex } from '../jobs/queue-index.ts';
import type { BullState } from './job-view.ts';

/* Counts and lists a queue's jobs by BullMQ's states. */

type OwnState = Exclude<JobState, 'ready'>;
const ownStates: Readonly<
  Record<Exclude<BullState, 'waiting' | 'prioritized'>, readonly OwnState[]>
> = {
  delayed: ['scheduled', 'failed'],
  'waiting-children': ['blocked'],
  active: ['claimed'],
  completed: ['done'],
  failed: ['expired', 'cancelled', 'dead'],
};

export function countJobs(index: QueueIndex | undefined, state: BullState): number {
  if (index === undefined) return 0;
  const prioritizedCount = index.bull?.prioritizedCount ?? 0;
  if (state === 'prioritized') return prioritizedCount;
  if (state === 'waiting') return index.countOf('ready') - prioritizedCount;
  return ownStates[state].reduce((sum, own) => sum + index.countOf(own), 0);
}

export function countWithPriority(index: QueueIndex | undefined, priority: number): number {
  if (priority === 0) return countJobs(index, 'waiting');
  const rank = toFrontRank(priority);
  return (index?.ranks.get(rank)?.size ?? 0) + (index?.ranks.get(rank + 1)?.size ?? 0);
}

/** Counts the jobs that BullMQ has delayed to a time before `atMs`. */
export const countDelayedBefore = (index: QueueIndex | undefined, atMs: number): number =>
  index?.bull?.delayed.count('', toSortable(atMs)) ?? 0;

const iterate = <Item>(
  map: Pick<RadixMap<Item>, 'entries' | 'entriesDescending'>,
  isAscending: boolean,
) => (isAscending ? map.entries() : map.entriesDescending());

/** Lists job numbers. In ascending order, the next job to run or the oldest comes first. */
export function listJobNumbers(
  table: JobTable,
  queue: string,
  state: BullState,
  isAscending: boolean,
): Iterable<number> {
  const index = table.queue(queue);
  if (index === undefined) return [];
  if (state === 'delayed') return listDelayed(table, index, isAscending);
  if (state === 'waiting' || state === 'prioritized')
    return listReady(index, state === 'prioritized', isAscending);
  return listInStates(index, ownStates[state], isAscending);
}

function* listReady(
  index: QueueIndex,
  isPrioritized: boolean,
  isAscending: boolean,
): Generator<number> {
  for (const [rank, { all }] of iterate(index.ranks, isAscending)) {
    if (rank >= firstPrioritizedRank !== isPrioritized) continue;
    for (const [, number] of iterate(all, isAscending)) yield number;
  }
}

function* listInStates(
  index: QueueIndex,
  states: readonly OwnState[],
  isAscending: boolean,
): Generator<number> {
  for (const state of isAscending ? states : states.toReversed())
    for (const [, number] of iterate(index.getJobs(state), isAscending)) yield number;
}

/** Jobs that a timer of our own API delays follow the others. */
function* listDelayed(table: JobTable, index: QueueIndex, isAscending: boolean): Generator<number> {
  const delayed = index.bull?.delayed ?? PersistentMap.empty<DelayedJob>();
  if (isAscending) for (const [, { number }] of delayed.entries()) yield number;
  const hasTimers = countJobs(index, 'delayed') > delayed.size;
  for (const number of hasTimers ? listInStates(index, ownStates.delayed, isAscending) : [])
    if (!isBullDelayed(table.get(number) as JobRecord)) yield number;
  if (!isAscending)
    yield* delayed
      .values()
      .map(({ number }) => number)
      .reverse();
}
