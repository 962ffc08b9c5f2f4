import { inFile, keyMutant, type Mutant } from './mutant.ts';

const history = 'machines/kv/history.ts';
const state = 'machines/kv/state.ts';
const change = 'machines/kv/change.ts';
const prepared = 'machines/kv/prepared-deletion.ts';
const select = 'machines/kv/select.ts';
const locks = 'machines/kv/locks.ts';
const operations = 'machines/kv/operations.ts';
const table = 'machines/leases/lease-table.ts';

/** Mutants of key history, locks and leases. */
export const keyMutants: readonly Mutant[] = [
  keyMutant(
    'history compaction drops one change set too many',
    inFile(
      history,
      'changeSets: changeSets.from(oldestRevision + 1)',
      'changeSets: changeSets.from(oldestRevision + 2)',
    ),
  ),
  keyMutant(
    'compacting the first deletion of a key also drops its later deletion',
    inFile(state, '?.place === changeIndex', ' !== undefined'),
  ),
  keyMutant(
    'a large compaction drops the tombstone of the oldest retained change',
    inFile(state, 'changeIndex >= end', 'changeIndex > end'),
  ),
  keyMutant(
    'historical lookups do not use skip pointers',
    inFile(
      history,
      'ancestor === undefined ? changeIndex : ancestor.jump',
      'ancestor === undefined ? changeIndex : changeIndex',
    ),
  ),
  keyMutant(
    'a historical lookup skips past the requested revision',
    inFile(
      history,
      'ancestor !== undefined && ancestor.modRevision > revision',
      'ancestor !== undefined',
    ),
  ),
  keyMutant(
    'history exposes an intermediate value from within a transaction',
    inFile(
      change,
      'currentVersion?.modRevision === revision',
      'currentVersion?.modRevision === -1',
    ),
  ),
  keyMutant(
    'a historical count omits keys that were deleted later',
    inFile(select, '(isRecord(before) ? 1 : 0)', '(isRecord(before) && !isDelete ? 1 : 0)'),
  ),
  keyMutant(
    'a range count includes reserved keys',
    inFile('machines/kv/reserved.ts', "start === '' ? firstUserKey : start", 'start'),
  ),
  keyMutant(
    'a B+ tree lookup relies on the lower bound of the first child',
    inFile(
      'common/collections/btree-node.ts',
      'lowerBound(keys, key, 1);\n  return keys[index] === key ? index : index - 1;',
      'lowerBound(keys, key);\n  return keys[index] === key ? index : Math.max(0, index - 1);',
    ),
  ),
  keyMutant(
    'an inner B+ tree node keeps a stale size',
    inFile(
      'common/collections/btree-update.ts',
      'size: size + updatedChild.size - child.size',
      'size',
    ),
  ),
  keyMutant(
    'a lock passes to a waiter whose lease expires at the same time',
    inFile(locks, 'if (getLease(draft, waiter.lease) === undefined) continue;\n', ''),
  ),
  keyMutant(
    'a waiter acquires the lock with its ticket instead of a new token',
    inFile(
      locks,
      'grantLock(draft, lock, waiter, draft.nextToken());',
      'grantLock(draft, lock, waiter, parseWaitTicket(key));',
    ),
  ),
  keyMutant(
    'lock waiters are served in reverse order',
    inFile(
      locks,
      'of scanKeys(draft.get(keysSlot), waitQueueRange(lock))) {\n    if',
      'of [...scanKeys(draft.get(keysSlot), waitQueueRange(lock))].reverse()) {\n    if',
    ),
  ),
  keyMutant(
    'reacquiring a lock with a shorter TTL shortens its lease',
    inFile(locks, 'Math.max(existingLease.ttlMs, requestedTtlMs)', 'requestedTtlMs'),
  ),
  keyMutant(
    'lease expiry ignores the renewal count',
    inFile(
      'machines/leases/machine.ts',
      'getLease(draft, lease)?.renewals === renewals',
      'getLease(draft, lease) !== undefined && renewals >= 0',
    ),
  ),
  keyMutant(
    'the private lease of a key outlives the key',
    inFile(operations, 'chunk.map(([, { lease }]) => lease)', '[]'),
  ),
  keyMutant(
    'the history lists the deletions of several leases in key order',
    inFile(change, 'a.lease - b.lease', '0'),
  ),
  keyMutant(
    'a lock passes on only after the keys of later leases are deleted',
    inFile('machines/kv/machine.ts', 'attachedKeys.some(isLockKey)', 'false'),
  ),
  keyMutant(
    'a prepared deletion undoes the earlier writes of its entry',
    inFile(
      prepared,
      'current.keys.differences(before.keys)',
      'current.keys.differences(current.keys)',
    ),
  ),
  keyMutant(
    'a prepared deletion loses the earlier deletions of its entry',
    inFile(prepared, 'differences(before.deleted)', 'differences(current.deleted)'),
  ),
  keyMutant(
    'a prepared deletion records a second change to a key that its transaction wrote',
    inFile(prepared, 'removal.modRevision === revision || ', ''),
  ),
  keyMutant(
    'ending two leases also deletes the keys of a lease between them',
    inFile('machines/kv/lease-index.ts', '=== lease + 1', '!== undefined'),
  ),
  keyMutant(
    'leases that expire together are removed one at a time',
    inFile(table, '  removeLeases(draft, leasesToEnd.map(leaseKey));\n', ''),
    inFile(
      table,
      'for (const batch of batches) draft.notifyLeasesEnded(batch);',
      'for (const lease of batches.flat()) {\n    removeLeases(draft, [leaseKey(lease)]);\n    draft.notifyLeasesEnded([lease]);\n  }',
    ),
  ),
  keyMutant(
    'an alias does not see the deletions of a lease that ends with it',
    inFile(table, 'hasAlias ? leasesToEnd', 'false ? leasesToEnd'),
  ),
  keyMutant(
    'the index of keys by lease is not rebuilt from a snapshot',
    inFile(
      'machines/kv/snapshot.ts',
      'buildLeaseIndex(state.keys)',
      'buildLeaseIndex(state.keys) && emptyLeaseIndex',
    ),
    inFile(
      'machines/kv/snapshot.ts',
      'import { buildLeaseIndex }',
      'import { buildLeaseIndex, emptyLeaseIndex }',
    ),
  ),
];
