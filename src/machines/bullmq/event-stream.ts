import { count, fields, oneOf, text } from '../../common/codec/codecs.ts';
import { PersistentQueue } from '../../common/collections/persistent-queue.ts';
import { mebibyte } from '../../common/types.ts';
import { persisted } from '../contract/machine.ts';
import { sumBytes } from '../contract/memory-estimate.ts';
import { nameMaxBytes } from '../jobs/job.ts';
import { eventFieldsCodec } from './records.ts';

/** A deleted event keeps its cursor, and has no queue and no fields. */
export type StreamEvent = {
  readonly queue: string;
  /** The leader's wall-clock time. */
  readonly atMs: number;
  readonly fields: readonly string[];
};

/** The events of all queues. An event's index is its cursor. */
export type EventStream = {
  readonly events: PersistentQueue<StreamEvent>;
  /** The total length of the events' fields. */
  readonly length: number;
};

/** The stream is outside the memory quota, so both its events and their data are bounded. */
export const retainedEventCount = 40_000;
export const retainedEventLength = 4 * mebibyte;
/** The stream is trimmed in bulk, once it exceeds a limit by this factor. */
const trimFactor = 1.25;

export const emptyStream = (first: number): EventStream => ({
  events: PersistentQueue.emptyAt(first),
  length: 0,
});

const measure = (event: StreamEvent): number => sumBytes(event.fields, ({ length }) => length);

export function appendEvent(stream: EventStream, event: StreamEvent): EventStream {
  const events = stream.events.with(event);
  let length = stream.length + measure(event);
  const exceeds = (factor: number, first: number): boolean =>
    events.end - first > factor * retainedEventCount || length > factor * retainedEventLength;
  let { first } = events;
  if (!exceeds(trimFactor, first)) return { events, length };
  for (; exceeds(1, first); first += 1) length -= measure(events.get(first) ?? event);
  return { events: events.from(first), length };
}

/** Deletes all but the newest `keptCount` events of a queue. */
export function trimQueueEvents(
  stream: EventStream,
  queue: string,
  keptCount: number,
): { readonly stream: EventStream; readonly deletedCount: number } {
  const events = [...stream.events.items()];
  const indexes = events.flatMap((event, index) => (event.queue === queue ? index : []));
  const deletedIndexes = indexes.slice(0, Math.max(0, indexes.length - keptCount));
  if (deletedIndexes.length === 0) return { stream, deletedCount: 0 };
  for (const index of deletedIndexes) events[index] = { queue: '', atMs: 0, fields: [] };
  return { stream: createStream(stream.events.first, events), deletedCount: deletedIndexes.length };
}

const createStream = (first: number, events: readonly StreamEvent[]): EventStream => ({
  events: PersistentQueue.emptyAt<StreamEvent>(first).withAll(events),
  length: sumBytes(events, measure),
});

type Row =
  | { readonly is: 'start'; readonly first: number }
  | ({ readonly is: 'event' } & StreamEvent);

const eventCodec = fields({
  queue: text({ max: nameMaxBytes }),
  atMs: count(),
  fields: eventFieldsCodec,
});

export const streamSection = persisted({
  row: oneOf<Row>('is', {
    start: { code: 1, shape: fields({ first: count({ min: 1 }) }) },
    event: { code: 2, shape: eventCodec },
  }),
  *capture({ events }: EventStream): Generator<Row> {
    yield { is: 'start', first: events.first };
    for (const event of events.items()) yield { is: 'event', ...event };
  },
  restore: rows => {
    const [start] = rows;
    const events = rows.flatMap(row =>
      row.is === 'event' ? { queue: row.queue, atMs: row.atMs, fields: row.fields } : [],
    );
    return createStream(start?.is === 'start' ? start.first : 1, events);
  },
});
