import type { ByteString } from '../../common/codec/byte-string.ts';
import { PersistentMap } from '../../common/collections/persistent-map.ts';
import { featureLevels } from '../../common/feature-levels.ts';
import type { Draft } from '../contract/draft.ts';
import { machine } from '../contract/machine.ts';
import { deleteLeaseKeys } from './change.ts';
import {
  createRevisionCondition,
  leaseCondition,
  modRevisionCondition,
  numberCondition,
  value,
  versionCondition,
} from './conditions.ts';
import { findRevisionAtTime } from './history.ts';
import { listKeysOfLeases } from './lease-index.ts';
import {
  acquireLock,
  grantToNextWaiter,
  guardLock,
  leaveWaitQueue,
  lockTokenCondition,
  releaseLock,
  renewLock,
} from './locks.ts';
import {
  compactKeyHistory,
  deleteRange,
  incrementKey,
  limit,
  putKey,
  range,
} from './operations.ts';
import { deletePreparedKeys } from './prepared-deletion.ts';
import { attached, lock, locks } from './read-locks.ts';
import { rangeQuery as readRange } from './read-range.ts';
import {
  firstUserKey,
  isLockKey,
  isReservedKey,
  lockKeyRange,
  parseLockName,
  waiterKeyRange,
} from './reserved.ts';
import { emptyHistory, snapshotSections } from './snapshot.ts';
import {
  compactToRevision,
  type KeysState,
  keysSlot,
  newestRevision,
  oldestRevision,
} from './state.ts';
import { keyChangeFeed } from './watch.ts';

/** The key-value state machine, with MVCC history and locks. */
export const keys = machine(keysSlot, {
  code: 2,
  since: featureLevels.initial,
  operations: {
    put: putKey,
    delete: deleteRange,
    range,
    add: incrementKey,
    compact: compactKeyHistory,
    limit,
    acquire: acquireLock,
    renew: renewLock,
    release: releaseLock,
    leave: leaveWaitQueue,
    guard: guardLock,
  },
  conditions: {
    version: versionCondition,
    createRevision: createRevisionCondition,
    modRevision: modRevisionCondition,
    lease: leaseCondition,
    value,
    token: lockTokenCondition,
    number: numberCondition,
  },
  queries: { range: readRange, lock, locks, attached },
  timerRule: {
    nextMs: ({ history, limits }: KeysState) => {
      const oldest = history.changeSets.get(history.changeSets.first);
      if (limits.ageMs === 0 || oldest === undefined) return undefined;
      // Let the history exceed its age limit by 25%, so that compaction runs in batches.
      return oldest.nowMs + 1.25 * limits.ageMs;
    },
    fire: (draft, limit) => {
      const state = draft.get(keysSlot);
      const oldest = findRevisionAtTime(state.history, draft.at.nowMs - state.limits.ageMs, limit);
      if (oldest === undefined) return 0;
      draft.set(keysSlot, compactToRevision(state, oldest));
      return oldest - oldestRevision(state);
    },
  },
  leasesEnded: deleteKeysOfLeases,
  parts: snapshotSections,
  changes: keyChangeFeed,
  afterRestore: skipRevisions,
  counters: { revision: { last: newestRevision, jump: skipRevisions } },
  countData: state => ({
    keys: state.keys.count(firstUserKey),
    locks: state.keys.count(lockKeyRange.start, lockKeyRange.end),
  }),
  memoryBytes: ({ liveBytes }) => liveBytes,
  metrics: state => ({
    keys: state.keys.count(firstUserKey),
    revision: newestRevision(state),
    oldestRevision: oldestRevision(state),
    historyBytes: state.history.bytes,
    changeSets: state.history.changeSets.length,
    locks: state.keys.count(lockKeyRange.start, lockKeyRange.end),
    waiters: state.keys.count(waiterKeyRange.start, waiterKeyRange.end),
  }),
});

/** Drops the history, and continues the revisions above `floor`. */
function skipRevisions(state: KeysState, floor: number): KeysState {
  const oldest = Math.max(newestRevision(state), floor);
  const history = emptyHistory({ oldest, place: state.history.changes.end });
  return { ...state, deleted: PersistentMap.empty(), history };
}

function deleteKeysOfLeases(draft: Draft, leases: readonly number[]): void {
  if (!leases.some(lease => draft.preparedDeletions?.has(lease))) {
    deleteAttachedKeys(draft, leases);
    return;
  }
  for (const lease of leases) {
    const reservedKeys = deletePreparedKeys(draft, lease);
    if (reservedKeys === undefined) deleteAttachedKeys(draft, [lease]);
    else passOnLocks(draft, reservedKeys);
  }
}

function deleteAttachedKeys(draft: Draft, leases: readonly number[]): void {
  const attachedKeys = listKeysOfLeases(draft.get(keysSlot).attached, leases);
  // A freed lock passes to its next waiter before the keys of the next lease are deleted.
  if (leases.length > 1 && attachedKeys.some(isLockKey)) {
    for (const lease of leases) deleteAttachedKeys(draft, [lease]);
    return;
  }
  deleteLeaseKeys(draft, leases, attachedKeys);
  passOnLocks(draft, attachedKeys);
}

function passOnLocks(draft: Draft, deletedKeys: readonly ByteString[]): void {
  for (const key of deletedKeys) {
    if (!isReservedKey(key)) break;
    if (isLockKey(key)) grantToNextWaiter(draft, parseLockName(key));
  }
}
