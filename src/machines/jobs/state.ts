import { PersistentMap } from '../../common/collections/persistent-map.ts';
import { PersistentQueue } from '../../common/collections/persistent-queue.ts';
import { mebibyte } from '../../common/types.ts';
import type { Draft, Slot } from '../contract/draft.ts';
import type { JobRecord, JobState } from './job.ts';
import { JobTable } from './job-table.ts';
import type { QueueConfig } from './settings.ts';

/** A job has changed state or has been removed. */
export type JobEvent = Pick<JobRecord, 'number' | 'name' | 'queue' | 'type'> & {
  readonly state: JobState | 'removed';
  readonly attempt: number;
  readonly worker: string | undefined;
  /** Wall-clock time of the change. */
  readonly atMs: number;
};

export type JobsState = {
  /** All jobs. The table is mutated in place. */
  readonly table: JobTable;
  /** Recent events for watchers. Snapshots store only the cursor. */
  readonly events: PersistentQueue<JobEvent>;
  /** Limit on the total size of all jobs. */
  readonly bytesMax: number;
  /** Queue settings by queue name. */
  readonly configured: PersistentMap<QueueConfig>;
};

export const defaultBytesMax = 512 * mebibyte;
const retainedEventCount = 10_000;

export const jobsSlot: Slot<JobsState, 'jobs'> = {
  name: 'jobs',
  create: () => ({
    table: new JobTable(),
    events: PersistentQueue.emptyAt(1),
    bytesMax: defaultBytesMax,
    configured: PersistentMap.empty(),
  }),
};

type Change = { readonly before: JobRecord | undefined; readonly after: JobRecord | undefined };

/**
 * Inserts, updates or deletes a job; every change must go through here. The change is visible to
 * the rest of the transaction immediately, and is undone on abort.
 */
export function replaceJob(
  draft: Draft,
  before: JobRecord | undefined,
  after: JobRecord | undefined,
): void {
  const { table } = draft.get(jobsSlot);
  const changes = draft.scratch<Change[]>(jobsSlot, () => {
    const appliedChanges: Change[] = [];
    draft.onAbort(() => {
      for (const change of appliedChanges.reverse()) table.replace(change.after, change.before);
    });
    draft.onCommit(() => emitEvents(draft, appliedChanges));
    return appliedChanges;
  });
  changes.push({ before, after });
  table.replace(before, after);
}

/** Sets a group's round-robin position, and undoes the change on abort. */
export function setTurn(
  draft: Draft,
  queue: string,
  group: string,
  turn: number | undefined,
): void {
  const { table } = draft.get(jobsSlot);
  const before = table.queue(queue)?.turnOf(group);
  draft.onAbort(() => table.setTurn(queue, group, before));
  table.setTurn(queue, group, turn);
}

function emitEvents(draft: Draft, changes: readonly Change[]): void {
  const state = draft.get(jobsSlot);
  let { events } = state;
  for (const { before, after } of changes) {
    if (before?.state !== after?.state)
      events = events.with(toEvent(before, after, draft.at.wallMs));
  }
  // Trim in bulk to amortise the cost.
  if (events.length > 2 * retainedEventCount) events = events.from(events.end - retainedEventCount);
  draft.set(jobsSlot, { ...state, events });
}

function toEvent(
  before: JobRecord | undefined,
  after: JobRecord | undefined,
  atMs: number,
): JobEvent {
  const { number, name, queue, type, run } = (after ?? before) as JobRecord;
  const worker = (after?.run.claim ?? before?.run.claim)?.worker;
  const state = after?.state ?? 'removed';
  return { number, name, queue, type, state, attempt: run.attempt, worker, atMs };
}
