import type { ByteString } from '../../../common/codec/byte-string.ts';
import { createRowCounter, type Steps } from '../../../common/steps.ts';
import { mebibyte } from '../../../common/types.ts';
import type { JobRecord, JobState } from '../job.ts';
import {
  type ArchivedEvent,
  archivedValueMaxLength,
  archiveEvents,
  type EventLog,
  toArchived,
} from './event-archive.ts';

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

/** Events are outside the memory quota, so both their number and their data are bounded. */
const retainedEventCount = 10_000;
const retainedProgressBytes = 2 * mebibyte;
/** Estimated memory of an event's names. */
const namesBytes = 100;

/** Appends the events of a transaction's changes, and archives the oldest events. */
export function* appendEvents(
  { events: before, archive }: EventLog<JobEvent>,
  changes: readonly JobChange[],
  atMs: number,
): Steps<EventLog<JobEvent>> {
  const isStepOver = createRowCounter();
  let events = before;
  let offset = events.get(events.end - 1)?.progressOffset ?? 0;
  for (const change of changes) {
    if (isStepOver()) yield;
    if (change.before?.state === change.after?.state && change.progress === undefined) continue;
    offset += change.progress?.length ?? 0;
    events = events.with(toEvent(change, atMs, offset));
  }
  // Trim in bulk to amortise the cost.
  let first =
    events.length > 2 * retainedEventCount ? events.end - retainedEventCount : events.first;
  const bytesAfter = (index: number): number =>
    offset - (events.get(index)?.progressOffset ?? offset);
  if (bytesAfter(first) > 2 * retainedProgressBytes)
    while (bytesAfter(first) > retainedProgressBytes) first += 1;
  const log = { events, archive };
  return first === events.first ? log : yield* archiveEvents(log, first, toArchivedEvent);
}

/** The progress of an archived event whose value was too large to keep. */
export const omittedProgress = '' as ByteString;

function toArchivedEvent(cursor: number, event: JobEvent): ArchivedEvent<JobEvent> {
  const { length } = event.progress ?? '';
  return length > archivedValueMaxLength
    ? toArchived(cursor, { ...event, progress: omittedProgress }, namesBytes)
    : toArchived(cursor, event, namesBytes + length);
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
