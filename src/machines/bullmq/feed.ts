import { count, optional } from '../../common/codec/codecs.ts';
import { getState, type States } from '../contract/draft.ts';
import { changeFeed } from '../contract/machine.ts';
import { sumBytes } from '../contract/memory-estimate.ts';
import { needs } from '../contract/permission.ts';
import { readEvents } from '../jobs/events/event-archive.ts';
import { progressMaxBytes, queueNameCodec } from '../jobs/job.ts';
import { jobsSlot } from '../jobs/state.ts';
import { hasJobValue, type StreamEvent, valueIndex } from './event-stream.ts';
import { findJob, getResult, toText } from './job-view.ts';
import { eventFieldsCodec } from './records.ts';
import type { BullmqState } from './state.ts';

const eventOverheadBytes = 50;

/** The events of one queue, or of all. */
export const changes = changeFeed({
  input: { queue: optional(queueNameCodec) },
  output: { cursor: count(), queue: queueNameCodec, atMs: count(), fields: eventFieldsCodec },
  permission: ({ queue = '' }) => needs.queue('read', queue),
  cursor: ({ stream }: BullmqState) => stream.events.end - 1,
  after: ({ stream }: BullmqState, from, { queue }, { states }) =>
    readEvents(
      stream,
      { ...from, queue },
      {
        convert: (event, cursor) => {
          const isOmitted =
            cursor < stream.events.first && event.fields[valueIndex] === '' && hasJobValue(event);
          if (!isOmitted) return { cursor, ...event };
          const value = states && findValue(states, event);
          if (value !== undefined)
            return { cursor, ...event, fields: event.fields.with(valueIndex, value) };
          // The progress of a removed job no longer matters.
          return event.fields[1] === 'completed' ? 'lost' : undefined;
        },
        weigh: ({ fields }: StreamEvent & { readonly cursor: number }) =>
          eventOverheadBytes + sumBytes(fields, ({ length }) => length),
      },
    ),
});

/** Reads the value that the archive has omitted from the event's job. */
function findValue(
  states: States,
  { queue, fields: [, name, , id = ''] }: StreamEvent,
): string | undefined {
  const job = findJob(getState(states, jobsSlot).table, { queue, id });
  if (name === 'completed') return job?.state === 'done' ? getResult(job) : undefined;
  return job?.run.progress && toText(job.run.progress, progressMaxBytes);
}
