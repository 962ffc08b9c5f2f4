import { count, fields, oneOf, text } from '../../common/codec/codecs.ts';
import { PersistentQueue } from '../../common/collections/persistent-queue.ts';
import { featureLevels } from '../../common/feature-levels.ts';
import { runToEnd } from '../../common/steps.ts';
import { mebibyte } from '../../common/types.ts';
import { persisted } from '../contract/machine.ts';
import { sumBytes } from '../contract/memory-estimate.ts';
import {
  type ArchivedEvent,
  archivedValueMaxLength,
  archiveEvents,
  createQueueArchive,
  type EventLog,
  toArchived,
} from '../jobs/events/event-archive.ts';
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
export type EventStream = EventLog<StreamEvent> & {
  /** The total length of the fields of `events`. */
  readonly length: number;
};

/** The stream is outside the memory quota, so both its events and their data are bounded. */
export const retainedEventCount = 40_000;
export const retainedEventLength = 4 * mebibyte;
/** The stream is trimmed in bulk, once it exceeds a limit by this factor. */
const trimFactor = 1.25;

export const emptyStream = (first: number): EventStream => ({
  events: PersistentQueue.emptyAt(first),
  archive: undefined,
  length: 0,
});

const measure = (event: StreamEvent): number => sumBytes(event.fields, ({ length }) => length);

export function appendEvent(stream: EventStream, event: StreamEvent, level: number): EventStream {
  const { archive } = stream;
  const events = stream.events.with(event);
  let length = stream.length + measure(event);
  const exceeds = (factor: number, first: number): boolean =>
    events.end - first > factor * retainedEventCount || length > factor * retainedEventLength;
  let { first } = events;
  if (!exceeds(trimFactor, first)) return { events, archive, length };
  for (; exceeds(1, first); first += 1) length -= measure(events.get(first) ?? event);
  if (level < featureLevels.largeBacklogs) return { events: events.from(first), archive, length };
  return { ...runToEnd(archiveEvents({ events, archive }, first, toArchivedEvent)), length };
}

/** The position of the value in the `completed` and `progress` events of jobs. */
export const valueIndex = 5;

/** Whether the event reports a job's result or progress. */
export const hasJobValue = ({ fields: [, name, idName, , valueName] }: StreamEvent): boolean =>
  idName === 'jobId' &&
  ((name === 'completed' && valueName === 'returnvalue') ||
    (name === 'progress' && valueName === 'data'));

/** An empty value, which no JSON is, marks one that was too large to keep. */
function toArchivedEvent(cursor: number, event: StreamEvent): ArchivedEvent<StreamEvent> {
  const { fields } = event;
  const isLarge = (fields[valueIndex]?.length ?? 0) > archivedValueMaxLength && hasJobValue(event);
  const kept = isLarge ? { ...event, fields: fields.with(valueIndex, '') } : event;
  return toArchived(cursor, kept, measure(kept));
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
  const archived = stream.archive?.queues.get(queue);
  const { events: older = [], droppedThrough = 0 } = archived ?? {};
  const keptOlder = older.slice(Math.max(0, older.length + indexes.length - keptCount));
  const deletedCount = deletedIndexes.length + older.length - keptOlder.length;
  if (deletedCount === 0) return { stream, deletedCount };
  for (const index of deletedIndexes) events[index] = { queue: '', atMs: 0, fields: [] };
  const queues = new Map(stream.archive?.queues);
  if (archived !== undefined) queues.set(queue, createQueueArchive(keptOlder, droppedThrough));
  const archive = stream.archive && { ...stream.archive, queues };
  return { stream: createStream(stream.events.first, events, archive), deletedCount };
}

const createStream = (
  first: number,
  events: readonly StreamEvent[],
  archive: EventStream['archive'],
): EventStream => ({
  events: PersistentQueue.emptyAt<StreamEvent>(first).withAll(events),
  archive,
  length: sumBytes(events, measure),
});

/** The rows of a queue's archived events follow the row of that queue. */
type Row =
  | { readonly is: 'start'; readonly first: number }
  | ({ readonly is: 'event' } & StreamEvent)
  | { readonly is: 'archive'; readonly droppedThrough: number }
  | { readonly is: 'queue'; readonly queue: string; readonly droppedThrough: number }
  | ({ readonly is: 'archived'; readonly cursor: number } & StreamEvent);

const queueCodec = text({ max: nameMaxBytes });
const eventFields = { queue: queueCodec, atMs: count(), fields: eventFieldsCodec };

const toEvent = ({ queue, atMs, fields }: StreamEvent): StreamEvent => ({ queue, atMs, fields });

export const streamSection = persisted({
  row: oneOf<Row>('is', {
    start: { code: 1, shape: fields({ first: count({ min: 1 }) }) },
    event: { code: 2, shape: fields(eventFields) },
    archive: { code: 3, shape: fields({ droppedThrough: count() }) },
    queue: { code: 4, shape: fields({ queue: queueCodec, droppedThrough: count() }) },
    archived: { code: 5, shape: fields({ cursor: count(), ...eventFields }) },
  }),
  *capture({ events, archive }: EventStream): Generator<Row> {
    yield { is: 'start', first: events.first };
    for (const event of events.items()) yield { is: 'event', ...event };
    if (archive === undefined) return;
    yield { is: 'archive', droppedThrough: archive.droppedThrough };
    const queues = [...archive.queues].sort(([a], [b]) => (a < b ? -1 : 1));
    for (const [queue, { events: archived, droppedThrough }] of queues) {
      yield { is: 'queue', queue, droppedThrough };
      for (const { cursor, event } of archived) yield { is: 'archived', cursor, ...event };
    }
  },
  restore: rows => {
    const [start] = rows;
    const events = rows.flatMap(row => (row.is === 'event' ? toEvent(row) : []));
    return createStream(start?.is === 'start' ? start.first : 1, events, restoreArchive(rows));
  },
});

function restoreArchive(rows: readonly Row[]): EventStream['archive'] {
  const head = rows.find(row => row.is === 'archive');
  if (head === undefined) return undefined;
  const parts: { queue: string; droppedThrough: number; events: ArchivedEvent<StreamEvent>[] }[] =
    [];
  for (const row of rows) {
    if (row.is === 'queue') parts.push({ ...row, events: [] });
    if (row.is === 'archived') parts.at(-1)?.events.push(toArchivedEvent(row.cursor, toEvent(row)));
  }
  const queues = new Map(
    parts.map(({ queue, events, droppedThrough }) => [
      queue,
      createQueueArchive(events, droppedThrough),
    ]),
  );
  return { queues, droppedThrough: head.droppedThrough };
}
