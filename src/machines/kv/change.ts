import type { ByteString } from '../../common/codec/byte-string.ts';
import type { Draft } from '../contract/draft.ts';
import { appendRevision, type Change, linkAfter } from './history.ts';
import { internContentType } from './item.ts';
import { detachKeys, listLeaseKeys, reattachKey, withoutLease } from './lease-index.ts';
import { keyBytes, sumKeyBytes } from './memory.ts';
import type { KeyRecord, KeyVersion, Tombstone, VersionLink } from './record.ts';
import { enforceHistoryLimits, type KeysState, keysSlot, newestRevision } from './state.ts';

/*
 * All changes of one transaction share one revision. Keys change immediately, so that the next
 * operation sees them. The history is updated at commit, with one change per key.
 */

type PendingRevision = {
  /** The revision that this transaction creates if it changes any key. */
  readonly revision: number;
  /** Index of the transaction's first change in `History.changes`. */
  readonly firstIndex: number;
  readonly changes: Change[];
  /** Number of keys that the transaction has scanned in ranges. */
  scanned: number;
};

function createPending(draft: Draft): PendingRevision {
  const previousState = draft.before(keysSlot);
  const firstIndex = previousState.history.changes.end;
  return { revision: newestRevision(previousState) + 1, firstIndex, changes: [], scanned: 0 };
}

const getPending = (draft: Draft): PendingRevision => draft.scratch(keysSlot, createPending);

/** Returns the transaction's revision, or the latest revision if it has changed nothing yet. */
export function currentRevision(draft: Draft): number {
  const { revision, changes } = getPending(draft);
  return changes.length > 0 ? revision : revision - 1;
}

/**
 * Maximum number of keys that a transaction may scan or delete. Applying it blocks the event loop
 * of every server.
 */
export const scanLimit = 100_000;

/** Counts scanned keys, and aborts the transaction if they exceed the limit. */
export function countScanned(draft: Draft, count: number): void {
  const pending = getPending(draft);
  pending.scanned += count;
  draft.require(pending.scanned <= scanLimit, 'rangeTooLarge');
}

/** Records a change to a key, and returns the link from its new version to the previous one. */
function recordChange(
  draft: Draft,
  key: ByteString,
  current: KeyVersion | undefined,
  isDelete: boolean,
): VersionLink {
  const { revision, firstIndex, changes } = getPending(draft);
  if (current?.modRevision === revision) {
    // This transaction already changed the key. Keep the version from before the transaction as the
    // previous version.
    const recordedChange = changes[current.place - firstIndex];
    if (recordedChange !== undefined)
      changes[current.place - firstIndex] = { ...recordedChange, isDelete };
    return current;
  }
  const changeIndex = firstIndex + changes.length;
  if (changes.length === 0) draft.onCommit(commitRevision);
  changes.push({ key, before: current, isDelete });
  return linkAfter(draft.get(keysSlot).history, current, {
    modRevision: revision,
    place: changeIndex,
  });
}

function commitRevision(draft: Draft): void {
  const { changes } = getPending(draft);
  const { keys, deleted, history: oldHistory, limits, attached, liveBytes } = draft.get(keysSlot);
  const history = appendRevision(oldHistory, draft.at.nowMs, changes);
  draft.set(
    keysSlot,
    enforceHistoryLimits({ keys, deleted, history, limits, attached, liveBytes }),
  );
}

/** Writes a key whose current record is `existing`. The caller must clean up its previous lease. */
export function writeKey(
  draft: Draft,
  key: ByteString,
  existing: KeyRecord | undefined,
  { value, type, lease, token }: Pick<KeyRecord, 'value' | 'type' | 'lease' | 'token'>,
): KeyRecord {
  const { keys, deleted, history, limits, attached, liveBytes } = draft.get(keysSlot);
  const tombstone = existing === undefined ? deleted.get(key) : undefined;
  const {
    modRevision,
    place: changeIndex,
    jump,
    depth,
  } = recordChange(draft, key, existing ?? tombstone, false);
  const record: KeyRecord = {
    value,
    type: internContentType(type),
    version: (existing?.version ?? 0) + 1,
    createRevision: existing?.createRevision ?? modRevision,
    modRevision,
    lease,
    token,
    place: changeIndex,
    jump,
    depth,
  };
  // Avoid `...state`: repeated spreads create a new hidden class each time, which is slow in V8.
  draft.set(keysSlot, {
    keys: keys.with(key, record),
    deleted: tombstone === undefined ? deleted : deleted.without(key),
    history,
    limits,
    attached: reattachKey(attached, key, { before: existing?.lease ?? 0, after: lease }),
    liveBytes: liveBytes + keyBytes(key, record) - keyBytes(key, existing),
  });
  return record;
}

type DeletedKeys = readonly (readonly [ByteString, KeyRecord])[];

/** Deletes existing keys, which must be in ascending order. */
export function deleteKeys(draft: Draft, removed: DeletedKeys): void {
  const { keys, attached } = draft.get(keysSlot);
  const rest = keys.withoutAll(removed.map(([key]) => key));
  writeTombstones(draft, removed, { keys: rest, attached: detachKeys(attached, removed) });
}

/** Deletes and returns all keys attached to a lease. */
export function deleteLeaseKeys(draft: Draft, lease: number): DeletedKeys {
  const { keys, attached } = draft.get(keysSlot);
  const attachedKeys = listLeaseKeys(attached, lease);
  if (attachedKeys.length === 0) return [];
  const { rest, taken } = keys.extract(attachedKeys);
  const removed = taken as DeletedKeys;
  writeTombstones(draft, removed, { keys: rest, attached: withoutLease(attached, lease) });
  return removed;
}

function writeTombstones(
  draft: Draft,
  removed: DeletedKeys,
  rest: Pick<KeysState, 'keys' | 'attached'>,
): void {
  const tombstones = removed.map(([key, record]): readonly [ByteString, Tombstone] => {
    const { modRevision, place: changeIndex, jump, depth } = recordChange(draft, key, record, true);
    return [key, { value: undefined, modRevision, place: changeIndex, jump, depth }];
  });
  const { keys, attached } = rest;
  const { deleted, history, limits, liveBytes } = draft.get(keysSlot);
  draft.set(keysSlot, {
    keys,
    deleted: deleted.withAll(tombstones),
    history,
    limits,
    attached,
    liveBytes: liveBytes - sumKeyBytes(removed),
  });
}
