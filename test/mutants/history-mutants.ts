import { inFile, keyMutant, type Mutant } from './mutant.ts';

const history = 'machines/kv/history.ts';
const keys = 'machines/kv/machine.ts';
const change = 'machines/kv/change.ts';
const operations = 'machines/kv/operations.ts';
const watch = 'machines/kv/watch.ts';
const table = 'machines/leases/lease-table.ts';

/** Mutants of history retention, watches and keys attached to leases. */
export const historyMutants: readonly Mutant[] = [
  keyMutant(
    'a lease expiry reuses the revision of the previous write',
    inFile(
      change,
      '  if (attachedKeys.length === 0) return;\n',
      '  if (attachedKeys.length === 0) return;\n  draft.scratch<PendingRevision>(keysSlot, () => {\n    const previousState = draft.before(keysSlot);\n    const [revision, firstIndex] = [newestRevision(previousState), previousState.history.changes.end];\n    return { revision, firstIndex, changes: [], scanned: 0 };\n  });\n',
    ),
  ),
  keyMutant(
    'the byte limit of the history is ignored',
    inFile(history, ' && history.bytes <= bytesMax) return undefined;', ') return undefined;'),
    inFile(history, '||\n      bytes > compactionTargetRatio * bytesMax;', ';'),
  ),
  keyMutant(
    'exceeding the history limit compacts the entire history',
    inFile(history, '    if (!isOverTarget) break;\n', ''),
  ),
  keyMutant(
    'compacted revisions still count towards the history size',
    inFile(
      history,
      'for (let revision = changeSets.first; revision <= oldestRevision; revision += 1)\n    bytes -= getRevisionBytes(history, revision);',
      '',
    ),
  ),
  keyMutant(
    'age-based compaction also drops recent revisions',
    inFile(keys, 'draft.at.nowMs - state.limits.ageMs', 'draft.at.nowMs'),
  ),
  keyMutant(
    'the age limit of the history is ignored',
    inFile(keys, 'if (limits.ageMs === 0 ||', 'if (limits.ageMs >= 0 ||'),
  ),
  keyMutant(
    'a lower history limit takes effect only at the next write',
    inFile(
      operations,
      'enforceHistoryLimits({ ...draft.get(keysSlot), limits })',
      '{ ...draft.get(keysSlot), limits }',
    ),
  ),
  keyMutant(
    'compacting a future revision is accepted',
    inFile(
      operations,
      "if (revision > newestRevision(state)) throw new Aborted('futureRevision');",
      '',
    ),
  ),
  keyMutant(
    'a watch reports a key that one transaction created and deleted',
    inFile(watch, 'deletes && isRecord(change.before) : puts', 'deletes : puts'),
  ),
  keyMutant(
    'a put-only watch receives deletes',
    inFile(watch, 'deletes && isRecord(change.before) : puts', 'isRecord(change.before) : puts'),
  ),
  keyMutant(
    'a delete-only watch receives puts',
    inFile(
      watch,
      'deletes && isRecord(change.before) : puts',
      'deletes && isRecord(change.before) : true',
    ),
  ),
  keyMutant(
    'a watch event has the latest value instead of the value at its revision',
    inFile(
      watch,
      'const version = versionAt(history, latestRecord, revision);',
      'const version = versionAt(history, latestRecord, Infinity);',
    ),
  ),
  keyMutant(
    'a watch event reports the new value as the previous value',
    inFile(
      watch,
      'isRecord(before) ? toWatchItem(before)',
      'isRecord(before) ? toWatchItem(isRecord(version) ? version : before)',
    ),
  ),
  keyMutant(
    'the state machine returns previous values to a watch that did not request them',
    inFile(
      watch,
      'withPrevious && isRecord(before)',
      '(withPrevious || before) && isRecord(before)',
    ),
  ),
  keyMutant(
    'a watch from a compacted revision silently skips changes',
    inFile(watch, '  requireRetained(state, cursor);\n', ''),
  ),
  keyMutant(
    'the end of a key range is inclusive',
    inFile('machines/kv/reserved.ts', 'key < end);', 'key <= end);'),
  ),
  keyMutant(
    'a private lease can be shared',
    inFile(table, "  draft.require(!existingLease.isPrivate, 'leaseIsPrivate');\n", ''),
  ),
  keyMutant(
    'a shared lease ends when one of its keys is deleted',
    inFile(table, 'liveLeases.get(key)?.isPrivate) keys.push', 'liveLeases.has(key)) keys.push'),
  ),
  keyMutant(
    'a lease listed twice is revoked twice',
    inFile(table, '[...new Set(leases)]', '[...leases]'),
  ),
  keyMutant(
    'a renewal does not increment the renewal count',
    inFile(table, 'renewals: existingLease.renewals + 1', 'renewals: existingLease.renewals'),
  ),
  keyMutant(
    'a key moved to another lease stays attached to the old one',
    inFile(
      'machines/kv/lease-index.ts',
      'before === 0 ? leaseIndex : leaseIndex.without(',
      'before === 0 || after > 0 ? leaseIndex : leaseIndex.without(',
    ),
  ),
  keyMutant(
    'a watch skips the changes beyond its scan limit',
    inFile(
      watch,
      'return { changes: events, through: lastRevision };',
      'return { changes: events, through: newestRevision(state) };',
    ),
  ),
];
