import { toBuffer } from '../common/codec/byte-string.ts';
import { toHolderName } from '../common/lock-holder.ts';
import { getJobId } from '../machines/jobs/job.ts';
import { parseLockName } from '../machines/kv/reserved.ts';
import type { WatchChange } from '../machines/runtime/registry.ts';
import { serializeEntryLine } from './journal/entry-json.ts';
import { toItemBody, toKeyField } from './kv/item-body.ts';

export type KeyChange = WatchChange<'keys'>;

/** A batch of changes, encoded once as server-sent events and shared by all readers. */
export type WatchMessage = {
  /** The last revision covered by earlier messages. */
  readonly before: number;
  /** The last revision covered by this message. */
  readonly through: number;
  readonly bytes: Buffer;
  /** The offset in `bytes` of the first event of each revision. */
  readonly revisionOffsets: readonly { readonly revision: number; readonly byteOffset: number }[];
  /** True if the revision advanced without any matching change. */
  readonly isProgress: boolean;
};

/** Formats an event. A string must be one line of JSON. */
export const formatEvent = (name: string, id: number | string, data: object | string): string =>
  `id:${id}\nevent:${name}\ndata:${typeof data === 'string' ? data : JSON.stringify(data)}\n\n`;

/**
 * Adds the journal's history to the ID that an EventSource sends when it reconnects. An event of its
 * own leaves the IDs of entries as numbers. It needs data, or the package `eventsource` ignores it.
 */
export const formatResumeId = (id: number, history: string | undefined): string =>
  history === undefined ? '' : formatEvent('position', `${id}@${history}`, '{}');

/** Converts a change to the name, data and revision of a server-sent event. */
export type EventSerializer<Change = KeyChange, Body extends object | string = object> = (
  change: Change,
) => readonly [event: string, body: Body, revision: number];

/** Serializes key changes as `put` and `delete` events. */
export const createKeySerializer =
  ({ withPrevious }: { readonly withPrevious: boolean }): EventSerializer =>
  ({ key, revision, item, previous }) => {
    const previousBody = previous === undefined ? null : toItemBody(previous);
    const previousField = withPrevious ? { prev: previousBody } : {};
    return item === undefined
      ? ['delete', { ...toKeyField(key), ...previousField, revision }, revision]
      : ['put', { ...toItemBody(item), ...previousField, revision }, revision];
  };

/** Serializes lock changes as `held` and `free` events. */
export const serializeLockEvent: EventSerializer = ({ key, revision, item }) => {
  const lock = parseLockName(key);
  if (item?.value === undefined) return ['free', { lock, revision }, revision];
  const { value, token, lease } = item;
  const holder = toHolderName(toBuffer(value).toString());
  return ['held', { lock, holder, token, lease, revision }, revision];
};

/** Serializes a job change as an event named after the new state, or `removed`. */
export const serializeJobEvent: EventSerializer<WatchChange<'jobs'>> = job => {
  const { place: revision, queue, type, state = 'removed', attempt, worker = null, atMs } = job;
  const timestamp = new Date(atMs).toISOString();
  return [
    state,
    { id: getJobId(job), queue, type, attempt, worker, at: timestamp, revision },
    revision,
  ];
};

/** Serializes a journal entry as an `entry` event, without parsing it, so numbers stay exact. */
export const serializeJournalEvent: EventSerializer<
  WatchChange<'journal.select'>,
  string
> = entry => ['entry', serializeEntryLine(entry), entry.seq];

/** Encodes a batch of changes as server-sent events. */
export function encodeChanges<Change>(
  changes: readonly Change[],
  { before, through }: Pick<WatchMessage, 'before' | 'through'>,
  serialize: EventSerializer<Change, object | string>,
  history?: string,
): WatchMessage {
  if (changes.length === 0) {
    // A progress event lets a reconnecting client skip revisions that did not match its filter.
    const bytes = encodeUnpooled([formatProgress(through), formatResumeId(through, history)]);
    return {
      before,
      through,
      bytes,
      revisionOffsets: [{ revision: through, byteOffset: 0 }],
      isProgress: true,
    };
  }
  const texts: string[] = [];
  const revisionOffsets: { revision: number; byteOffset: number }[] = [];
  let byteOffset = 0;
  let seenRevision = before;
  const events = changes.map(serialize);
  for (const [index, [event, body, revision]] of events.entries()) {
    if (events[index - 1]?.[2] !== revision) revisionOffsets.push({ revision, byteOffset });
    // Only the last event of a revision carries that revision as its ID. A client that disconnects
    // partway through a revision therefore receives all of it again.
    if (events[index + 1]?.[2] !== revision) seenRevision = revision;
    const text = formatEvent(event, seenRevision, body) + formatResumeId(seenRevision, history);
    texts.push(text);
    byteOffset += Buffer.byteLength(text);
  }
  return {
    before,
    through,
    bytes: encodeUnpooled(texts),
    revisionOffsets,
    isProgress: false,
  };
}

/** Messages are kept for replays. A slice of Node's pool would keep a whole block of 8 KiB alive. */
function encodeUnpooled(texts: readonly string[]): Buffer {
  const text = texts.join('');
  const bytes = Buffer.allocUnsafeSlow(Buffer.byteLength(text));
  bytes.write(text);
  return bytes;
}

/** Formats the event that confirms delivery of all changes up to revision `through`. */
export const formatProgress = (through: number): string =>
  formatEvent('progress', through, { through });

/** Returns the encoded events after revision `seen`. */
export function sliceEventsAfter(
  { before, through, bytes, revisionOffsets }: WatchMessage,
  seenRevision: number,
): Buffer {
  if (seenRevision <= before) return bytes;
  const firstUnseen = revisionOffsets.find(({ revision }) => revision > seenRevision);
  return firstUnseen === undefined || seenRevision >= through
    ? Buffer.alloc(0)
    : bytes.subarray(firstUnseen.byteOffset);
}
