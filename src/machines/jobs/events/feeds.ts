import type { ValuesOf } from '../../../common/codec/codec.ts';
import { byteString, count, optional } from '../../../common/codec/codecs.ts';
import { changeFeed, query, unitCost } from '../../contract/machine.ts';
import { needs } from '../../contract/permission.ts';
import {
  attemptCodec,
  getJobId,
  jobIdCodec,
  jobStateCodec,
  queueNameCodec,
  workerNameCodec,
} from '../job.ts';
import type { JobsState } from '../state.ts';
import { readEvents } from './event-archive.ts';
import { type JobEvent, omittedProgress } from './events.ts';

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
    readJobEvents(state, from, filter, {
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
    readJobEvents(state, from, filter, {
      convert: (event, cursor) => {
        const { attempts = [], result, progress } = state.table.get(event.number)?.run ?? {};
        const isOmitted = event.progress === omittedProgress;
        if (isOmitted && progress === undefined) return undefined;
        return Object.assign(toWatchEvent(event, cursor), {
          progress: isOmitted ? progress : event.progress,
          result: event.state === 'done' ? result : undefined,
          ended: attempts.find(({ token }) => token === event.endedToken),
        });
      },
      weigh: ({ progress, result, ended }) =>
        eventBytes + (progress ?? result ?? ended?.error ?? '').length,
    }),
});

function readJobEvents<Change>(
  state: JobsState,
  from: { readonly cursor: number; readonly maxBytes: number },
  { queue, id }: Filter,
  format: {
    /** Returns undefined to skip the event. */
    convert(event: JobEvent, cursor: number): Change | undefined;
    weigh(change: Change): number;
  },
): { readonly changes: readonly Change[]; readonly through: number } {
  const convert = (event: JobEvent, cursor: number): Change | undefined =>
    id === undefined || id === getJobId(event) ? format.convert(event, cursor) : undefined;
  return readEvents(state, { ...from, queue }, { convert, weigh: format.weigh });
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
