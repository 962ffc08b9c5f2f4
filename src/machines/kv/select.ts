import { type ByteString, endOfKey } from '../../common/codec/byte-string.ts';
import { placesOf, versionAt } from './history.ts';
import { isRecord, type KeyRecord, type Tombstone } from './record.ts';
import { isWithin, type KeyRange } from './reserved.ts';
import { type KeysState, newestRevision } from './state.ts';

export type FoundKey = readonly [key: ByteString, record: KeyRecord];

/** Whether the range covers exactly one key, which allows a direct lookup. */
const isOneKey = ({ start, end }: KeyRange): boolean =>
  end !== undefined && end.length === start.length + 1 && end === endOfKey(start);

/** Returns the first `limit` keys of a range at the latest revision. */
export function foundIn(state: KeysState, range: KeyRange, limit: number): FoundKey[] {
  const found: FoundKey[] = [];
  if (limit === 0) return found;
  for (const one of keysIn(state, range)) {
    found.push(one);
    if (found.length === limit) break;
  }
  return found;
}

/** Yields the keys of a range in ascending order, at the latest or a retained revision. */
export function* keysIn(
  state: KeysState,
  range: KeyRange,
  revision = Number.POSITIVE_INFINITY,
): Generator<FoundKey> {
  const { keys, deleted, history } = state;
  if (isOneKey(range)) {
    const key = range.start;
    const found = versionAt(history, keys.get(key) ?? deleted.get(key), revision);
    if (isRecord(found)) yield [key, found];
  } else if (revision >= newestRevision(state)) yield* newestIn(state, range);
  else {
    for (const [key, version] of everKnownIn(state, range)) {
      const found = versionAt(history, version, revision);
      if (isRecord(found)) yield [key, found];
    }
  }
}

function* newestIn({ keys }: KeysState, { start, end }: KeyRange): Generator<FoundKey> {
  for (const entry of keys.entries(start)) {
    if (end !== undefined && entry[0] >= end) return;
    yield entry as FoundKey;
  }
}

/** Yields the current keys of a range in descending order. */
export function* newestBackwards(
  { keys }: KeysState,
  { start, end }: KeyRange,
): Generator<FoundKey> {
  for (const entry of keys.entriesBefore(end)) {
    if (entry[0] < start) return;
    yield entry as FoundKey;
  }
}

/** Yields the live keys and tombstones of a range, merged in ascending order. */
function* everKnownIn(
  { keys, deleted }: KeysState,
  { start, end }: KeyRange,
): Generator<readonly [ByteString, KeyRecord | Tombstone]> {
  const there = keys.entries(start);
  const gone = deleted.entries(start);
  let living = there.next().value as readonly [string, KeyRecord] | undefined;
  let dead = gone.next().value as readonly [string, Tombstone] | undefined;
  for (;;) {
    const isLiving = living !== undefined && (dead === undefined || living[0] < dead[0]);
    const next: readonly [string, KeyRecord | Tombstone] | undefined = isLiving ? living : dead;
    if (next === undefined || (end !== undefined && next[0] >= end)) return;
    yield next as readonly [ByteString, KeyRecord | Tombstone];
    if (isLiving) living = there.next().value as readonly [string, KeyRecord] | undefined;
    else dead = gone.next().value as readonly [string, Tombstone] | undefined;
  }
}

/** Counts the keys of a range at a revision. */
export function countIn(
  state: KeysState,
  range: KeyRange,
  revision = Number.POSITIVE_INFINITY,
): number {
  const { keys, deleted, history } = state;
  if (isOneKey(range)) return lengthOf(keysIn(state, range, revision));
  const count = keys.count(range.start, range.end);
  if (revision >= newestRevision(state)) return count;
  const { from } = placesOf(history, revision + 1);
  // Choose the cheaper scan: the range's keys and tombstones, or the changes since the revision.
  const known = count + deleted.count(range.start, range.end);
  if (known < history.changes.end - from) return lengthOf(keysIn(state, range, revision));
  let change = 0;
  for (const { key, before, isDelete } of history.changes.items(from)) {
    if (isWithin(range, key)) change += (isRecord(before) ? 1 : 0) - (isDelete ? 0 : 1);
  }
  return count + change;
}

function lengthOf(all: Iterable<unknown>): number {
  let length = 0;
  for (const _ of all) length += 1;
  return length;
}
