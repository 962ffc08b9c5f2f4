import type { ValueOf } from '../../common/codec/codec.ts';
import { count, fields } from '../../common/codec/codecs.ts';
import { toSortable } from '../../common/collections/expiring-map.ts';
import { toDelayKey } from '../jobs/bull/bull-index.ts';
import { firstPrioritizedRank, toFrontRank } from '../jobs/bull/bull-job.ts';
import type { JobRecord, JobState } from '../jobs/job.ts';
import type { JobTable } from '../jobs/job-table.ts';
import type { QueueIndex } from '../jobs/queue-index.ts';
import type { JobList } from '../jobs/ready-queue.ts';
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

/**
 * A position in the list of a state, which stays valid while jobs come and go. Part 0 holds the ready
 * jobs by rank, or the jobs that BullMQ has delayed by time. Each of our own states is a further part.
 */
export const listCursorCodec = fields({ part: count(), line: count(), place: count() });
export type ListCursor = ValueOf<typeof listCursorCodec>;

const listStart: ListCursor = { part: 0, line: 0, place: 0 };

type Segment = Omit<ListCursor, 'place'> & { readonly jobs: JobList };

/** Yields the indexes that make up a state's list, apart from the jobs that BullMQ has delayed. */
function* listSegments(index: QueueIndex, state: BullState, from: ListCursor): Generator<Segment> {
  if (state !== 'waiting' && state !== 'prioritized') {
    for (const [offset, own] of ownStates[state].entries()) {
      const jobs = state === 'delayed' ? index.getTimedJobs(own) : index.getJobs(own);
      if (1 + offset >= from.part) yield { part: 1 + offset, line: 0, jobs };
    }
  } else if (from.part === 0) yield* listRanks(index, state === 'prioritized', from.line);
}

function* listRanks(index: QueueIndex, isPrioritized: boolean, from: number): Generator<Segment> {
  const firstRank = Math.max(from, isPrioritized ? firstPrioritizedRank : 0);
  for (const [line, { all: jobs }] of index.ranks.entries(firstRank)) {
    if (!isPrioritized && line >= firstPrioritizedRank) return;
    yield { part: 0, line, jobs };
  }
}

/** Lists jobs with their positions. The next job to run or the oldest comes first. */
export function* listJobs(
  table: JobTable,
  queue: string,
  state: BullState,
  from = listStart,
): Generator<readonly [at: ListCursor, job: JobRecord]> {
  const index = table.queue(queue);
  if (index === undefined) return;
  if (state === 'delayed' && from.part === 0) {
    const start = toDelayKey({ startsAtMs: from.line, sortKey: from.place });
    for (const [, { number }] of index.bull?.delayed.entries(start) ?? []) {
      const job = table.get(number) as JobRecord;
      yield [toDelayedCursor(job), job];
    }
  }
  for (const { part, line, jobs } of listSegments(index, state, from)) {
    const start = part === from.part && line === from.line ? from.place : 0;
    for (const [place, number] of jobs.entries(start))
      yield [{ part, line, place }, table.get(number) as JobRecord];
  }
}

const toDelayedCursor = ({ startsAtMs, sortKey }: JobRecord): ListCursor => ({
  part: 0,
  line: startsAtMs,
  place: sortKey,
});

/** Returns the position that `skip` jobs precede, without visiting them. */
export function findCursor(
  table: JobTable,
  queue: string,
  state: BullState,
  skip: number,
): ListCursor | undefined {
  const index = table.queue(queue);
  if (index === undefined) return undefined;
  const delayed = state === 'delayed' ? index.bull?.delayed : undefined;
  const [first] = delayed?.entriesAfterSkipping(skip) ?? [];
  if (first !== undefined) return toDelayedCursor(table.get(first[1].number) as JobRecord);
  let remaining = skip - (delayed?.size ?? 0);
  for (const { part, line, jobs } of listSegments(index, state, listStart)) {
    const place = jobs.keyAt(remaining);
    if (place !== undefined) return { part, line, place };
    remaining -= jobs.size;
  }
  return undefined;
}
