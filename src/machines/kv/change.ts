import type { ByteString } from '../../common/codec/byte-string.ts';
import type { Draft } from '../contract/draft.ts';
import {
  appendRevision,
  type Change,
  estimateChangeBytes,
  linkToPreviousVersion,
} from './history.ts';
import { internContentType } from './item.ts';
import { detachKeys, reattachKey, withoutLeases } from './lease-index.ts';
import { keyBytes, sumKeyBytes } from './memory.ts';
import type { KeyRecord, KeyVersion, Tombstone, VersionLink } from './record.ts';
import {
  compareKeys,
  enforceHistoryLimits,
  type KeysState,
  keysSlot,
  newestRevision,
} from './state.ts';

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
  /** Estimated memory of `changes`. */
  bytes: number;
  /** Number of keys that the transaction has scanned in ranges. */
  scanned: number;
};

function createPendingRevision(draft: Draft): PendingRevision {
  const previousState = draft.before(keysSlot);
  const firstIndex = previousState.history.changes.end;
  const revision = newestRevision(previousState) + 1;
  return { revision, firstIndex, changes: [], bytes: 0, scanned: 0 };
}

const getPendingRevision = (draft: Draft): PendingRevision =>
  draft.scratch(keysSlot, createPendingRevision);

/** Returns the transaction's revision, or the latest revision if it has changed nothing yet. */
export function currentRevision(draft: Draft): number {
  const { revision, changes } = getPendingRevision(draft);
  return changes.length > 0 ? revision : revision - 1;
}

/**
 * Maximum number of keys that a transaction may scan or delete. All other writes wait while it is
 * applied.
 */
export const scannedKeysMax = 100_000;

/** Counts scanned keys, and aborts the transaction if they exceed the limit. */
export function countScannedKeys(draft: Draft, count: number): void {
  const pendingRevision = getPendingRevision(draft);
  pendingRevision.scanned += count;
  draft.require(pendingRevision.scanned <= scannedKeysMax, 'rangeTooLarge');
}

/** Records a change to a key, and returns the link from its new version to the previous one. */
export function recordChange(
  draft: Draft,
  key: ByteString,
  currentVersion: KeyVersion | undefined,
  isDelete: boolean,
): VersionLink {
  const { revision, firstIndex, changes } = getPendingRevision(draft);
  if (currentVersion?.modRevision === revision) {
    // This transaction already changed the key. Keep the version from before the transaction as the
    // previous version.
    const recordedChange = changes[currentVersion.place - firstIndex];
    if (recordedChange !== undefined)
      changes[currentVersion.place - firstIndex] = { ...recordedChange, isDelete };
    return currentVersion;
  }
  const change = { key, before: currentVersion, isDelete };
  const changeIndex = appendChange(draft, change, estimateChangeBytes(change));
  return linkToPreviousVersion(draft.get(keysSlot).history, currentVersion, {
    modRevision: revision,
    place: changeIndex,
  });
}

/** Records the transaction's first change to a key, and returns its index in the history. */
export function appendChange(draft: Draft, change: Change, sizeBytes: number): number {
  const pendingRevision = getPendingRevision(draft);
  const { firstIndex, changes } = pendingRevision;
  if (changes.length === 0) draft.onCommit(commitRevision);
  pendingRevision.bytes += sizeBytes;
  return firstIndex + changes.push(change) - 1;
}

function commitRevision(draft: Draft): void {
  const { changes, bytes } = getPendingRevision(draft);
  const {
    keys,
    deleted: tombstonesByKey,
    history: oldHistory,
    limits,
    attached: leaseIndex,
    liveBytes,
  } = draft.get(keysSlot);
  const history = appendRevision(oldHistory, draft.at.nowMs, changes, bytes);
  draft.set(
    keysSlot,
    enforceHistoryLimits({
      keys,
      deleted: tombstonesByKey,
      history,
      limits,
      attached: leaseIndex,
      liveBytes,
    }),
  );
}

/**
 * Writes a key whose current record is `existingRecord`. The caller must clean up its previous
 * lease.
 */
export function writeKey(
  draft: Draft,
  key: ByteString,
  existingRecord: KeyRecord | undefined,
  { value, type, lease, token }: Pick<KeyRecord, 'value' | 'type' | 'lease' | 'token'>,
): KeyRecord {
  const {
    keys,
    deleted: tombstonesByKey,
    history,
    limits,
    attached: leaseIndex,
    liveBytes,
  } = draft.get(keysSlot);
  const tombstone = existingRecord === undefined ? tombstonesByKey.get(key) : undefined;
  const {
    modRevision,
    place: changeIndex,
    jump,
    depth,
  } = recordChange(draft, key, existingRecord ?? tombstone, false);
  const record: KeyRecord = {
    value,
    type: internContentType(type),
    version: (existingRecord?.version ?? 0) + 1,
    createRevision: existingRecord?.createRevision ?? modRevision,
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
    deleted: tombstone === undefined ? tombstonesByKey : tombstonesByKey.without(key),
    history,
    limits,
    attached: reattachKey(leaseIndex, key, { before: existingRecord?.lease ?? 0, after: lease }),
    liveBytes: liveBytes + keyBytes(key, record) - keyBytes(key, existingRecord),
  });
  return record;
}

type DeletedKeys = readonly (readonly [ByteString, KeyRecord])[];

/** Deletes existing keys, which must be in ascending order. */
export function deleteKeys(draft: Draft, removedEntries: DeletedKeys): void {
  const { keys, attached: leaseIndex } = draft.get(keysSlot);
  const remainingKeys = keys.withoutAll(removedEntries.map(([key]) => key));
  writeTombstones(draft, removedEntries, {
    keys: remainingKeys,
    attached: detachKeys(leaseIndex, removedEntries),
  });
}

/**
 * Deletes `attachedKeys`, which must be all keys of the ascending `leases`. The history lists the
 * deletions by lease, then by key.
 */
export function deleteLeaseKeys(
  draft: Draft,
  leases: readonly number[],
  attachedKeys: readonly ByteString[],
): void {
  if (attachedKeys.length === 0) return;
  const { keys, attached: leaseIndex } = draft.get(keysSlot);
  // The keys of one lease are already sorted, and there can be very many of them.
  const isInKeyOrder = leases.length === 1;
  const { rest, removedEntries: taken } = keys.extract(
    isInKeyOrder ? attachedKeys : attachedKeys.toSorted(compareKeys),
  );
  const removedEntries = isInKeyOrder ? taken : taken.toSorted(([, a], [, b]) => a.lease - b.lease);
  const remainingState = { keys: rest, attached: withoutLeases(leaseIndex, leases) };
  writeTombstones(draft, removedEntries as DeletedKeys, remainingState, isInKeyOrder);
}

function writeTombstones(
  draft: Draft,
  removedEntries: DeletedKeys,
  remainingState: Pick<KeysState, 'keys' | 'attached'>,
  isInKeyOrder = true,
): void {
  const tombstones = removedEntries.map(([key, record]): readonly [ByteString, Tombstone] => {
    const { modRevision, place: changeIndex, jump, depth } = recordChange(draft, key, record, true);
    return [key, { value: undefined, modRevision, place: changeIndex, jump, depth }];
  });
  if (!isInKeyOrder) tombstones.sort(([a], [b]) => compareKeys(a, b));
  const { keys, attached: leaseIndex } = remainingState;
  const { deleted: tombstonesByKey, history, limits, liveBytes } = draft.get(keysSlot);
  draft.set(keysSlot, {
    keys,
    deleted: tombstonesByKey.withAll(tombstones),
    history,
    limits,
    attached: leaseIndex,
    liveBytes: liveBytes - sumKeyBytes(removedEntries),
  });
}
