import type { ByteString } from '../../common/codec/byte-string.ts';
import type { PersistentQueue } from '../../common/collections/persistent-queue.ts';
import { mebibyte } from '../../common/types.ts';
import type { JobRecord, JobState } from './job.ts';

/** A job has changed state, has been removed, or has reported progress. */
export type JobEvent = Pick<JobRecord, 'number' | 'name' | 'queue' | 'type'> & {
  readonly state: JobState | 'removed';
  readonly attempt: number;
  readonly worker: string | undefined;
  /** Wall-clock time of the change. */
  readonly atMs: number;
  /** The fencing token of the attempt that this change ended, or 0. */
  readonly endedToken: number;
  /** Set only in a progress event, in which the state did not change. */
  readonly progress: ByteString | undefined;
  /** Total size of the progress values up to this event. Only differences are meaningful. */
  readonly progressOffset: number;
};

export type JobChange = {
  readonly before: JobRecord | undefined;
  readonly after: JobRecord | undefined;
  /** A progress value to publish. */
  readonly progress: ByteString | undefined;
};

type Events = PersistentQueue<JobEvent>;

/** Events are outside the memory quota, so both their number and their data are bounded. */
const retainedEventCount = 10_000;
const retainedProgressBytes = 2 * mebibyte;

/** Appends the events of a transaction's changes, and drops the oldest events. */
export function appendEvents(before: Events, changes: readonly JobChange[], atMs: number): Events {
  let events = before;
  let offset = events.get(events.end - 1)?.progressOffset ?? 0;
  for (const change of changes) {
    if (change.before?.state === change.after?.state && change.progress === undefined) continue;
    offset += change.progress?.length ?? 0;
    events = events.with(toEvent(change, atMs, offset));
  }
  // Trim in bulk to amortise the cost.
  if (events.length > 2 * retainedEventCount) events = events.from(events.end - retainedEventCount);
  const bytesAfter = (index: number): number =>
    offset - (events.get(index)?.progressOffset ?? offset);
  if (bytesAfter(events.first) <= 2 * retainedProgressBytes) return events;
  let { first } = events;
  while (bytesAfter(first) > retainedProgressBytes) first += 1;
  return events.from(first);
}

function toEvent(
  { before, after, progress }: JobChange,
  atMs: number,
  progressOffset: number,
): JobEvent {
  const { number, name, queue, type, run } = (after ?? before) as JobRecord;
  const worker = (run.claim ?? before?.run.claim)?.worker;
  const state = after?.state ?? 'removed';
  const endedToken = before?.state === 'claimed' && state !== 'claimed' ? run.token : 0;
  const { attempt } = run;
  return {
    number,
    name,
    queue,
    type,
    state,
    attempt,
    worker,
    atMs,
    endedToken,
    progress,
    progressOffset,
  };
}
