import type { ByteString } from '../../common/codec/byte-string.ts';
import { binarySearch } from '../../common/collections/binary-search.ts';
import type { PersistentMap } from '../../common/collections/persistent-map.ts';
import type { Draft } from '../contract/draft.ts';
import { appendChange, recordChange } from './change.ts';
import {
  type Change,
  estimateChangeBytes,
  type History,
  linkToPreviousVersion,
} from './history.ts';
import { iterateLeaseKeys, withoutLeases } from './lease-index.ts';
import { keyBytes } from './memory.ts';
import type { KeyRecord, Tombstone } from './record.ts';
import { firstUserKey } from './reserved.ts';
import { type KeysState, keysSlot, newestRevision } from './state.ts';

/*
 * The keys of a lease are deleted atomically, which for very many keys would block a server for
 * longer than the election timeout. The server therefore builds the resulting trees in small steps
 * before it applies the entry. The entry itself only numbers the deletions, and carries over what
 * its earlier operations have changed. The result is the same with or without the preparation.
 */

/** The number of keys in one step. Leases with no more keys than this need no preparation. */
export const keysPerStep = 500;

/** Stands for the index that a deletion will have in the history. */
const ownPlace = -1;

type Trees = Pick<KeysState, 'keys' | 'deleted'>;

/** The deletion of one key. Applying it reads nothing else, because each read is a cache miss. */
type Removal = {
  readonly key: ByteString;
  readonly record: KeyRecord;
  readonly modRevision: number;
  readonly freedBytes: number;
  readonly change: Change;
  readonly changeBytes: number;
  /** It is in no state yet, so its position in the history can still be filled in. */
  readonly tombstone: { -readonly [Field in keyof Tombstone]: Tombstone[Field] };
};

/** The deletion of all keys of one lease. It can be used only once. */
type PreparedDeletion = {
  readonly before: Trees & Pick<KeysState, 'history'>;
  readonly after: Trees;
  /** In key order. */
  readonly removals: Removal[];
};

function createRemoval(history: History, key: ByteString, record: KeyRecord): Removal {
  const change = { key, before: record, isDelete: true };
  const { jump, depth } = linkToPreviousVersion(history, record, {
    modRevision: 0,
    place: ownPlace,
  });
  return {
    key,
    record,
    modRevision: record.modRevision,
    freedBytes: keyBytes(key, record),
    change,
    changeBytes: estimateChangeBytes(change),
    tombstone: { value: undefined, modRevision: 0, place: ownPlace, jump, depth },
  };
}

/**
 * Prepares the deletion of the keys of each lease, and yields after each step. It assumes that the
 * leases end in the given order.
 */
export function* prepareDeletions(
  state: KeysState,
  leases: readonly number[],
): Generator<void, Map<number, PreparedDeletion>> {
  const deletions = new Map<number, PreparedDeletion>();
  let { keys, deleted } = state;
  for (const lease of leases) {
    const before = { keys, deleted, history: state.history };
    const removals: Removal[] = [];
    for (const chunk of inChunks(iterateLeaseKeys(state.attached, lease))) {
      const { rest, removedEntries } = keys.extract(chunk);
      const newRemovals = removedEntries.map(([key, record]) =>
        createRemoval(state.history, key as ByteString, record),
      );
      keys = rest;
      deleted = deleted.withAll(newRemovals.map(({ key, tombstone }) => [key, tombstone]));
      removals.push(...newRemovals);
      yield;
    }
    deletions.set(lease, { before, after: { keys, deleted }, removals });
  }
  return deletions;
}

function* inChunks(keys: Iterable<ByteString>): Generator<ByteString[]> {
  let chunk: ByteString[] = [];
  for (const key of keys) {
    if (chunk.push(key) < keysPerStep) continue;
    yield chunk;
    chunk = [];
  }
  if (chunk.length > 0) yield chunk;
}

/**
 * Deletes the keys of a lease if that was prepared, and returns the reserved ones among them.
 * Otherwise it changes nothing and returns undefined.
 */
export function deletePreparedKeys(draft: Draft, lease: number): ByteString[] | undefined {
  const deletion = draft.preparedDeletions?.get(lease) as PreparedDeletion | undefined;
  if (deletion === undefined) return undefined;
  // `rebase` changes the deletion, so it is useless if this transaction aborts.
  draft.preparedDeletions?.delete(lease);
  const state = draft.get(keysSlot);
  const trees = rebase(deletion, state, lease);
  if (trees === undefined) {
    draft.preparedDeletions?.clear();
    return undefined;
  }
  const freedBytes = recordRemovals(draft, deletion);
  draft.set(keysSlot, {
    keys: trees.keys,
    deleted: trees.deleted,
    history: state.history,
    limits: state.limits,
    attached: withoutLeases(state.attached, [lease]),
    liveBytes: state.liveBytes - freedBytes,
  });
  const { removals } = deletion;
  return removals.slice(0, findRemoval(removals, firstUserKey)).map(({ key }) => key);
}

/** Adds the deletions to the transaction's revision, and returns the memory that they free. */
function recordRemovals(draft: Draft, { before, removals }: PreparedDeletion): number {
  const revision = newestRevision(draft.before(keysSlot)) + 1;
  const isCompacted = draft.get(keysSlot).history.changes.first !== before.history.changes.first;
  let freedBytes = 0;
  for (const removal of removals) {
    const { tombstone } = removal;
    freedBytes += removal.freedBytes;
    // The prepared link is wrong if this transaction wrote the key, or the skip target may be gone.
    if (removal.modRevision === revision || (isCompacted && tombstone.jump !== ownPlace)) {
      const { modRevision, place, jump, depth } = recordChange(
        draft,
        removal.key,
        removal.record,
        true,
      );
      Object.assign(tombstone, { modRevision, place, jump, depth });
      continue;
    }
    tombstone.modRevision = revision;
    tombstone.place = appendChange(draft, removal.change, removal.changeBytes);
    if (tombstone.jump === ownPlace) tombstone.jump = tombstone.place;
  }
  return freedBytes;
}

const findRemoval = (removals: readonly Removal[], key: string): number =>
  binarySearch(0, removals.length, index => (removals[index]?.key ?? '') >= key);

/**
 * Applies the changes since the preparation to its trees and its `removals`. Returns undefined if
 * there are so many that starting again is cheaper.
 */
function rebase(
  { before, after: prepared, removals }: PreparedDeletion,
  current: KeysState,
  lease: number,
): Trees | undefined {
  const keyChanges = current.keys.differences(before.keys);
  const tombstoneChanges = current.deleted.differences(before.deleted);
  if (keyChanges.length + tombstoneChanges.length > removals.length) return undefined;
  let { keys, deleted } = prepared;
  for (const { key, after } of tombstoneChanges) deleted = withValue(deleted, key, after);
  for (const { key, before: oldRecord, after: record } of keyChanges) {
    const removal =
      record?.lease === lease
        ? createRemoval(current.history, key as ByteString, record)
        : undefined;
    keys = withValue(keys, key, removal === undefined ? record : undefined);
    const wasAttached = oldRecord?.lease === lease;
    if (!wasAttached && removal === undefined) continue;
    deleted = withValue(deleted, key, removal?.tombstone ?? current.deleted.get(key));
    removals.splice(
      findRemoval(removals, key),
      wasAttached ? 1 : 0,
      ...(removal === undefined ? [] : [removal]),
    );
  }
  return { keys, deleted };
}

const withValue = <Value extends object>(
  map: PersistentMap<Value>,
  key: string,
  value: Value | undefined,
): PersistentMap<Value> => (value === undefined ? map.without(key) : map.with(key, value));
