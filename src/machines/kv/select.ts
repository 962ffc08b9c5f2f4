import { type ByteString, endOfKey } from '../../common/codec/byte-string.ts';
import { getChangeRange, versionAt } from './history.ts';
import { isRecord, type KeyRecord, type Tombstone } from './record.ts';
import { isKeyInRange, type KeyRange } from './reserved.ts';
import { type KeysState, newestRevision } from './state.ts';

export type KeyEntry = readonly [key: ByteString, record: KeyRecord];

/** Whether the range covers exactly one key, which allows a direct lookup. */
export const isSingleKeyRange = ({ start, end }: KeyRange): boolean =>
  end !== undefined && end.length === start.length + 1 && end === endOfKey(start);

/** Returns the first `limit` keys of a range at the latest revision. */
export function takeKeys(state: KeysState, range: KeyRange, limit: number): KeyEntry[] {
  const matchedEntries: KeyEntry[] = [];
  if (limit === 0) return matchedEntries;
  for (const entry of scanKeys(state, range)) {
    matchedEntries.push(entry);
    if (matchedEntries.length === limit) break;
  }
  return matchedEntries;
}

export function findKey(
  { keys, deleted, history }: KeysState,
  key: ByteString,
  revision: number,
): KeyRecord | undefined {
  const keyVersion = versionAt(history, keys.get(key) ?? deleted.get(key), revision);
  return isRecord(keyVersion) ? keyVersion : undefined;
}

/** Yields the keys of a range in ascending order, at the latest or a retained revision. */
export function* scanKeys(
  state: KeysState,
  range: KeyRange,
  revision = Number.POSITIVE_INFINITY,
): Generator<KeyEntry> {
  const { history } = state;
  if (isSingleKeyRange(range)) {
    const record = findKey(state, range.start, revision);
    if (record !== undefined) yield [range.start, record];
  } else if (revision >= newestRevision(state)) yield* scanLatest(state, range);
  else {
    for (const [key, version] of scanWithTombstones(state, range)) {
      const keyVersion = versionAt(history, version, revision);
      if (isRecord(keyVersion)) yield [key, keyVersion];
    }
  }
}

function* scanLatest({ keys }: KeysState, { start, end }: KeyRange): Generator<KeyEntry> {
  for (const entry of keys.entries(start)) {
    if (end !== undefined && entry[0] >= end) return;
    yield entry as KeyEntry;
  }
}

/** Yields the current keys of a range in descending order. */
export function* scanLatestReversed(
  { keys }: KeysState,
  { start, end }: KeyRange,
): Generator<KeyEntry> {
  for (const entry of keys.entriesBefore(end)) {
    if (entry[0] < start) return;
    yield entry as KeyEntry;
  }
}

/** Yields the live keys and tombstones of a range, merged in ascending order. */
function* scanWithTombstones(
  { keys, deleted }: KeysState,
  { start, end }: KeyRange,
): Generator<readonly [ByteString, KeyRecord | Tombstone]> {
  const records = keys.entries(start);
  const tombstones = deleted.entries(start);
  let record = records.next().value as readonly [string, KeyRecord] | undefined;
  let tombstone = tombstones.next().value as readonly [string, Tombstone] | undefined;
  for (;;) {
    const isRecordNext =
      record !== undefined && (tombstone === undefined || record[0] < tombstone[0]);
    const nextEntry: readonly [string, KeyRecord | Tombstone] | undefined = isRecordNext
      ? record
      : tombstone;
    if (nextEntry === undefined || (end !== undefined && nextEntry[0] >= end)) return;
    yield nextEntry as readonly [ByteString, KeyRecord | Tombstone];
    if (isRecordNext) record = records.next().value as readonly [string, KeyRecord] | undefined;
    else tombstone = tombstones.next().value as readonly [string, Tombstone] | undefined;
  }
}

/** Counts the keys of a range at a revision. */
export function countKeys(
  state: KeysState,
  range: KeyRange,
  revision = Number.POSITIVE_INFINITY,
): number {
  const { keys, deleted, history } = state;
  if (isSingleKeyRange(range)) return findKey(state, range.start, revision) === undefined ? 0 : 1;
  const count = keys.count(range.start, range.end);
  if (revision >= newestRevision(state)) return count;
  const { from } = getChangeRange(history, revision + 1);
  // Choose the cheaper scan: the range's keys and tombstones, or the changes since the revision.
  const candidateCount = count + deleted.count(range.start, range.end);
  if (candidateCount < history.changes.end - from)
    return countItems(scanKeys(state, range, revision));
  let countCorrection = 0;
  for (const { key, before, isDelete } of history.changes.items(from)) {
    if (isKeyInRange(range, key))
      countCorrection += (isRecord(before) ? 1 : 0) - (isDelete ? 0 : 1);
  }
  return count + countCorrection;
}

function countItems(items: Iterable<unknown>): number {
  let length = 0;
  for (const _ of items) length += 1;
  return length;
}
