import { binarySearch } from '../../../common/collections/binary-search.ts';
import type { PersistentQueue } from '../../../common/collections/persistent-queue.ts';
import { createRowCounter, type Steps } from '../../../common/steps.ts';
import { mebibyte } from '../../../common/types.ts';
import { QueryRefused } from '../../contract/machine.ts';
import { sumBytes } from '../../contract/memory-estimate.ts';

/*
 * All queues share one stream of recent events. What drops out of it moves to an archive in which each
 * queue has an equal share, so a busy queue displaces only its own events. The limits are replicated
 * behaviour, because snapshots hold BullMQ's archive.
 */

type QueueEvent = { readonly queue: string };

export type ArchivedEvent<Event> = {
  readonly cursor: number;
  readonly bytes: number;
  readonly event: Event;
};

export type QueueArchive<Event> = {
  /** Oldest first. */
  readonly events: readonly ArchivedEvent<Event>[];
  readonly bytes: number;
  /** The queue's events up to this cursor may have been dropped. */
  readonly droppedThrough: number;
};

export type EventArchive<Event> = {
  readonly queues: ReadonlyMap<string, QueueArchive<Event>>;
  /** The `droppedThrough` of all other queues. */
  readonly droppedThrough: number;
};

export type EventLog<Event> = {
  /** An event's index is its cursor. */
  readonly events: PersistentQueue<Event>;
  readonly archive: EventArchive<Event> | undefined;
};

/** The archive is outside the memory quota. */
const archiveMaxBytes = 4 * mebibyte;
const archivedQueuesMax = 1000;
const eventOverheadBytes = 150;
/** The archive omits a larger result or progress value. Readers get it from the job. */
export const archivedValueMaxLength = 16 * 1024;

export const toArchived = <Event>(
  cursor: number,
  event: Event,
  length: number,
): ArchivedEvent<Event> => ({ cursor, bytes: eventOverheadBytes + length, event });

export const createQueueArchive = <Event>(
  events: readonly ArchivedEvent<Event>[],
  droppedThrough: number,
): QueueArchive<Event> => ({
  events,
  bytes: sumBytes(events, ({ bytes }) => bytes),
  droppedThrough,
});

const getNewestCursor = ({ events, droppedThrough }: QueueArchive<unknown>): number =>
  events.at(-1)?.cursor ?? droppedThrough;

/** Moves the events before the cursor `first` to the archive. */
export function* archiveEvents<Event extends QueueEvent>(
  { events, archive = { queues: new Map(), droppedThrough: events.first - 1 } }: EventLog<Event>,
  first: number,
  convert: (cursor: number, event: Event) => ArchivedEvent<Event>,
): Steps<EventLog<Event>> {
  const isStepOver = createRowCounter();
  const arrivals = new Map<string, ArchivedEvent<Event>[]>();
  for (let cursor = events.first; cursor < first; cursor += 1) {
    if (isStepOver()) yield;
    const event = events.get(cursor) as Event;
    // A deleted event has no queue.
    if (event.queue === '') continue;
    if (!arrivals.has(event.queue)) arrivals.set(event.queue, []);
    arrivals.get(event.queue)?.push(convert(cursor, event));
  }
  const queues = new Map(archive.queues);
  for (const [queue, added] of arrivals) {
    const { events: kept = [], droppedThrough = archive.droppedThrough } = queues.get(queue) ?? {};
    queues.set(queue, createQueueArchive(kept.concat(added), droppedThrough));
  }
  const droppedThrough = Math.max(archive.droppedThrough, dropQuietestQueues(queues));
  const shareBytes = findShareBytes([...queues.values()]);
  for (const [queue, queueArchive] of queues)
    if (queueArchive.bytes > shareBytes) queues.set(queue, trimToSize(queueArchive, shareBytes));
  return { events: events.from(first), archive: { queues, droppedThrough } };
}

/** Enforces the limit on queues. Returns the newest cursor that it has dropped, or 0. */
function dropQuietestQueues(queues: Map<string, QueueArchive<unknown>>): number {
  if (queues.size <= archivedQueuesMax) return 0;
  const cursors = Array.from(queues.values(), getNewestCursor).sort((a, b) => b - a);
  const droppedThrough = cursors[archivedQueuesMax] ?? 0;
  for (const [queue, archive] of queues)
    if (getNewestCursor(archive) <= droppedThrough) queues.delete(queue);
  return droppedThrough;
}

/** Returns the size that each queue may keep. What small queues leave goes to the others. */
function findShareBytes(archives: readonly QueueArchive<unknown>[]): number {
  const sizes = archives.map(({ bytes }) => bytes).sort((a, b) => a - b);
  let freeBytes = archiveMaxBytes;
  for (const [index, bytes] of sizes.entries()) {
    const shareBytes = freeBytes / (sizes.length - index);
    if (bytes > shareBytes) return shareBytes;
    freeBytes -= bytes;
  }
  return archiveMaxBytes;
}

function trimToSize<Event>(archive: QueueArchive<Event>, maxBytes: number): QueueArchive<Event> {
  let { bytes, droppedThrough } = archive;
  let count = 0;
  for (const event of archive.events) {
    if (bytes <= maxBytes) break;
    bytes -= event.bytes;
    droppedThrough = event.cursor;
    count += 1;
  }
  return { events: archive.events.slice(count), bytes, droppedThrough };
}

const refuseForgotten = (oldest: number): QueryRefused =>
  new QueryRefused('forgotten', `events up to ${oldest} have been compacted`, oldest);

type PageRequest = {
  readonly cursor: number;
  readonly maxBytes: number;
  /** If undefined, the events of all queues are read, and the archive is not. */
  readonly queue: string | undefined;
};

/** Reads one page of a change feed. Throws `QueryRefused` if events after the cursor were dropped. */
export function readEvents<Event extends QueueEvent, Change>(
  log: EventLog<Event>,
  request: PageRequest,
  format: {
    /** Returns undefined to skip the event, and `lost` if its data no longer exists. */
    convert(event: Event, cursor: number): Change | 'lost' | undefined;
    weigh(change: Change): number;
  },
): { readonly changes: readonly Change[]; readonly through: number } {
  const changes: Change[] = [];
  let bytes = 0;
  for (const { cursor, event } of listEventsAfter(log, request)) {
    if (bytes >= request.maxBytes) return { changes, through: cursor - 1 };
    const change = format.convert(event, cursor);
    if (change === undefined) continue;
    if (change === 'lost' && changes.length === 0) throw refuseForgotten(cursor);
    if (change === 'lost') return { changes, through: cursor - 1 };
    changes.push(change);
    bytes += format.weigh(change);
  }
  return { changes, through: Math.max(request.cursor, log.events.end - 1) };
}

function* listEventsAfter<Event extends QueueEvent>(
  { events, archive }: EventLog<Event>,
  { cursor: after, queue }: PageRequest,
): Generator<Omit<ArchivedEvent<Event>, 'bytes'>> {
  if (after < events.first - 1) {
    if (queue === undefined || archive === undefined) throw refuseForgotten(events.first - 1);
    const { events: archived, droppedThrough } =
      archive.queues.get(queue) ?? createQueueArchive<Event>([], archive.droppedThrough);
    if (after < droppedThrough) throw refuseForgotten(droppedThrough);
    const start = binarySearch(0, archived.length, index => (archived[index]?.cursor ?? 0) > after);
    for (let index = start; index < archived.length; index += 1)
      yield archived[index] as ArchivedEvent<Event>;
  }
  for (let cursor = Math.max(after + 1, events.first); cursor < events.end; cursor += 1) {
    const event = events.get(cursor) as Event;
    if (event.queue !== '' && event.queue === (queue ?? event.queue)) yield { cursor, event };
  }
}
