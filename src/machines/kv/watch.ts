import { flag, optional } from '../../common/codec/codecs.ts';
import {
  type ChangeParts,
  changeFeed,
  type QueryContext,
  QueryRefused,
} from '../contract/machine.ts';
import { type Change, getChangeRange, versionAt } from './history.ts';
import { type Item, itemCodec, rangeBoundCodec, revisionCodec, toItem } from './item.ts';
import { storedKeyCodec } from './migrated-key.ts';
import { needsRangeRead } from './permissions.ts';
import { getRemainingTtl } from './read-range.ts';
import { isRecord, type KeyRecord } from './record.ts';
import { isKeyInRange, type KeyBounds, type KeyRange, toKeyRange } from './reserved.ts';
import { type KeysState, newestRevision, oldestRevision } from './state.ts';

/** Maximum changes scanned per call, which bounds the work even if none matches the filter. */
const scannedChangesMax = 20_000;
/** A revision with more changes, such as the end of a large lease, is read in several parts. */
export const changesPerPart = 2000;

type WatchOptions = {
  readonly puts: boolean;
  readonly deletes: boolean;
  readonly withPrevious: boolean;
};
type WatchedChange = {
  readonly key: Change['key'];
  readonly revision: number;
  readonly item: Item | undefined;
  readonly previous: Item | undefined;
};

/**
 * The change feed for key watches. The cursor is a revision, and the changes of one revision are
 * always delivered together.
 */
export const keyChangeFeed = changeFeed({
  input: {
    start: rangeBoundCodec,
    end: rangeBoundCodec,
    puts: flag,
    deletes: flag,
    withPrevious: flag,
  },
  output: {
    key: storedKeyCodec,
    revision: revisionCodec,
    /** Omitted if the key was deleted. */
    item: optional(itemCodec),
    previous: optional(itemCodec),
  },
  permission: needsRangeRead,
  cursor: newestRevision,
  after: (state: KeysState, from, filter, queryContext) => {
    const parts = readChanges(state, from, filter, queryContext);
    for (let changes: WatchedChange[] = []; ;) {
      const { done, value } = parts.next();
      changes = changes.concat(value.changes);
      if (done) return { changes, through: value.through };
    }
  },
  afterInParts: readChanges,
});

function* readChanges(
  state: KeysState,
  { cursor, maxBytes }: { readonly cursor: number; readonly maxBytes: number },
  filter: KeyBounds & WatchOptions,
  queryContext: QueryContext,
): ChangeParts<WatchedChange> {
  requireRetained(state, cursor);
  const keyRange = toKeyRange(filter);
  let events: WatchedChange[] = [];
  let bytes = 0;
  let scannedCount = 0;
  let lastRevision = cursor;
  while (
    lastRevision < newestRevision(state) &&
    bytes < maxBytes &&
    scannedCount < scannedChangesMax
  ) {
    lastRevision += 1;
    const { from, end } = getChangeRange(state.history, lastRevision);
    scannedCount += end - from;
    for (let first = from; first < end; first += changesPerPart) {
      if (first > from) {
        yield { changes: events };
        events = [];
      }
      const part = { from: first, end: Math.min(end, first + changesPerPart) };
      for (const change of filterChanges(state, part, keyRange, filter)) {
        const event = toWatchedChange(state, change, lastRevision, filter, queryContext);
        events.push(event);
        bytes += event.key.length + (event.item?.bytes ?? 0) + (event.previous?.bytes ?? 0);
      }
    }
  }
  return { changes: events, through: lastRevision };
}

/** Throws `QueryRefused` if the changes after `cursor` have been compacted. */
function requireRetained(state: KeysState, cursor: number): void {
  const oldestRetainedRevision = oldestRevision(state);
  if (cursor >= oldestRetainedRevision || cursor >= newestRevision(state)) return;
  const detail =
    `the changes of revision ${cursor + 1} have been compacted; only changes after revision ` +
    `${oldestRetainedRevision} are available`;
  throw new QueryRefused('forgotten', detail, oldestRetainedRevision);
}

function* filterChanges(
  { history }: KeysState,
  { from, end }: { readonly from: number; readonly end: number },
  keyRange: KeyRange,
  { puts, deletes }: WatchOptions,
): Generator<Change> {
  for (let index = from; index < end; index += 1) {
    const change = history.changes.get(index);
    if (change === undefined || !isKeyInRange(keyRange, change.key)) continue;
    // Skip a key that one transaction both created and deleted: it was never visible.
    if (change.isDelete ? deletes && isRecord(change.before) : puts) yield change;
  }
}

function toWatchedChange(
  { keys, deleted, history }: KeysState,
  { key, before, isDelete }: Change,
  revision: number,
  { withPrevious }: WatchOptions,
  queryContext: QueryContext,
): WatchedChange {
  const latestRecord = isDelete ? undefined : (keys.get(key) ?? deleted.get(key));
  const version = versionAt(history, latestRecord, revision);
  const toWatchItem = (record: KeyRecord): Item =>
    toItem(key, record, { withValue: true, ttlMs: getRemainingTtl(record, queryContext) });
  return {
    key,
    revision,
    item: isRecord(version) ? toWatchItem(version) : undefined,
    previous: withPrevious && isRecord(before) ? toWatchItem(before) : undefined,
  };
}
