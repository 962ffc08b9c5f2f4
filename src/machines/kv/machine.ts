import { PersistentMap } from '../../common/collections/persistent-map.ts';
import type { Draft } from '../contract/draft.ts';
import { machine } from '../contract/machine.ts';
import { deleteLeaseKeys } from './change.ts';
import { createRevision, lease, modRevision, value, version } from './conditions.ts';
import { revisionBefore } from './history.ts';
import { acquire, grantToNextWaiter, guard, leave, release, renew, tokenIs } from './locks.ts';
import { add, compact, limit, put, range, remove } from './operations.ts';
import { attached, lock, locks } from './read-locks.ts';
import { range as readRange } from './read-range.ts';
import { allLocks, allWaiters, firstUserKey, isLockKey, isReserved, lockName } from './reserved.ts';
import { emptyHistory, parts } from './snapshot.ts';
import { compactTo, type KeysState, keysSlot, newestRevision, oldestRevision } from './state.ts';
import { changes } from './watch.ts';

/** The key-value state machine, with MVCC history and locks. */
export const keys = machine(keysSlot, {
  code: 2,
  since: 1,
  operations: {
    put,
    delete: remove,
    range,
    add,
    compact,
    limit,
    acquire,
    renew,
    release,
    leave,
    guard,
  },
  conditions: { version, createRevision, modRevision, lease, value, token: tokenIs },
  queries: { range: readRange, lock, locks, attached },
  due: {
    nextMs: ({ history, limits }: KeysState) => {
      const oldest = history.sets.get(history.sets.first);
      if (limits.ageMs === 0 || oldest === undefined) return undefined;
      // Let the history exceed its age limit by 25%, so that compaction runs in batches.
      return oldest.nowMs + 1.25 * limits.ageMs;
    },
    fire: (draft, limit) => {
      const state = draft.get(keysSlot);
      const oldest = revisionBefore(state.history, draft.at.nowMs - state.limits.ageMs, limit);
      if (oldest === undefined) return 0;
      draft.set(keysSlot, compactTo(state, oldest));
      return oldest - oldestRevision(state);
    },
  },
  leaseEnded: dropAttached,
  parts,
  changes,
  afterRestore: (state, floor) => {
    const oldest = Math.max(newestRevision(state), floor);
    const changeIndex = state.history.changes.end;
    return {
      ...state,
      deleted: PersistentMap.empty(),
      history: emptyHistory({ oldest, place: changeIndex }),
    };
  },
  memoryBytes: ({ liveBytes }) => liveBytes,
  metrics: state => ({
    keys: state.keys.count(firstUserKey),
    revision: newestRevision(state),
    oldestRevision: oldestRevision(state),
    historyBytes: state.history.bytes,
    changeSets: state.history.sets.length,
    locks: state.keys.count(allLocks.start, allLocks.end),
    waiters: state.keys.count(allWaiters.start, allWaiters.end),
  }),
});

function dropAttached(draft: Draft, lease: number): void {
  const removed = deleteLeaseKeys(draft, lease);
  for (const [key] of removed) {
    if (!isReserved(key)) break;
    if (isLockKey(key)) grantToNextWaiter(draft, lockName(key));
  }
}
