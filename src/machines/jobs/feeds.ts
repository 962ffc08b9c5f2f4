import type { ValuesOf } from '../../common/codec/codec.ts';
import { byteString, count, optional } from '../../common/codec/codecs.ts';
import { changeFeed, QueryRefused, query, unitCost } from '../contract/machine.ts';
import { needs } from '../contract/permission.ts';
import type { JobEvent } from './events.ts';
import {
  attemptCodec,
  getJobId,
  jobIdCodec,
  jobStateCodec,
  queueNameCodec,
  workerNameCodec,
} from './job.ts';
import type { JobsState } from './state.ts';

/* The change feeds of jobs. Both read the same events, so their cursors are interchangeable. */

/** A job state change. `place` is the event's cursor; `state` is undefined for a removal. */
const eventFields = {
  place: count(),
  number: count(),
  name: optional(jobIdCodec),
  queue: queueNameCodec,
  type: queueNameCodec,
  state: optional(jobStateCodec),
  attempt: count(),
  worker: optional(workerNameCodec),
  atMs: count(),
};
const detailedFields = {
  ...eventFields,
  /** Set only in a progress event, in which the state did not change. */
  progress: optional(byteString()),
  /** The result of a job that became `done`. */
  result: optional(byteString()),
  /** The attempt that this change ended. */
  ended: optional(attemptCodec),
};
const eventBytes = 100;

/** An omitted filter matches all queues or jobs. */
const filterFields = { queue: optional(queueNameCodec), id: optional(jobIdCodec) };
type Filter = ValuesOf<typeof filterFields>;

const sharedRules = {
  input: filterFields,
  permission: ({ queue = '' }: Filter) => needs.queue('read', queue),
  cursor: ({ events }: JobsState) => events.end - 1,
};

/** State changes only. */
export const changes = changeFeed({
  ...sharedRules,
  output: eventFields,
  after: (state: JobsState, from, filter) =>
    readEvents(state, from, filter, {
      convert: (event, cursor) =>
        event.progress === undefined ? toWatchEvent(event, cursor) : undefined,
      weigh: () => eventBytes,
    }),
});

/**
 * State changes with their results and errors, and progress reports. Results and errors are read
 * from the job, so they are missing once the job has been removed.
 */
export const details = changeFeed({
  ...sharedRules,
  output: detailedFields,
  after: (state: JobsState, from, filter) =>
    readEvents(state, from, filter, {
      convert: (event, cursor) => {
        const { attempts = [], result } = state.table.get(event.number)?.run ?? {};
        return Object.assign(toWatchEvent(event, cursor), {
          progress: event.progress,
          result: event.state === 'done' ? result : undefined,
          ended: attempts.find(({ token }) => token === event.endedToken),
        });
      },
      weigh: ({ progress, result, ended }) =>
        eventBytes + (progress ?? result ?? ended?.error ?? '').length,
    }),
});

function readEvents<Change>(
  { events }: JobsState,
  { cursor, maxBytes }: { readonly cursor: number; readonly maxBytes: number },
  { queue, id }: Filter,
  format: {
    /** Returns undefined to skip the event. */
    convert(event: JobEvent, cursor: number): Change | undefined;
    weigh(change: Change): number;
  },
): { readonly changes: readonly Change[]; readonly through: number } {
  const oldestCursor = events.first - 1;
  if (cursor < oldestCursor) {
    const detail = `events up to ${oldestCursor} have been compacted`;
    throw new QueryRefused('forgotten', detail, oldestCursor);
  }
  const found: Change[] = [];
  let through = cursor;
  let bytes = 0;
  for (const event of events.items(cursor + 1)) {
    if (bytes >= maxBytes) break;
    through += 1;
    if (queue !== undefined && event.queue !== queue) continue;
    if (id !== undefined && id !== getJobId(event)) continue;
    const change = format.convert(event, through);
    if (change === undefined) continue;
    found.push(change);
    bytes += format.weigh(change);
  }
  return { changes: found, through };
}

function toWatchEvent(event: JobEvent, cursor: number): ValuesOf<typeof eventFields> {
  const { number, name, queue, type, attempt, worker, atMs } = event;
  const state = event.state === 'removed' ? undefined : event.state;
  return { place: cursor, number, name, queue, type, attempt, worker, atMs, state };
}

/** Returns the cursor of the latest event. A watch that starts there receives all later events. */
export const newest = query({
  input: {},
  output: { revision: count() },
  permission: needs.authenticated,
  cost: unitCost,
  execute: ({ events }: JobsState) => ({ revision: events.end - 1 }),
});
