import { inFile, keyMutant, type Mutant } from './mutant.ts';

const history = 'machines/kv/history.ts';
const keys = 'machines/kv/machine.ts';
const change = 'machines/kv/change.ts';
const operations = 'machines/kv/operations.ts';
const watching = 'machines/kv/watch.ts';
const table = 'machines/leases/lease-table.ts';

/** A past that is kept badly, watches of it, and what hangs on leases. */
export const pastMutants: readonly Mutant[] = [
  keyMutant(
    'keys that end with a lease have the revision of the write before (merged expiry)',
    inFile(
      change,
      '  if (hanging.length === 0) return [];\n',
      '  if (hanging.length === 0) return [];\n' +
        '  draft.notes<Notes>(keysSlot, () => {\n' +
        '    const before = draft.before(keysSlot);\n' +
        '    const [revision, firstPlace] = [newestRevision(before), before.history.changes.end];\n' +
        '    return { revision, firstPlace, changes: [], looked: 0 };\n  });\n',
    ),
  ),
  keyMutant(
    'the past is never too large, however many bytes it has',
    inFile(history, ' && history.bytes <= bytesMax) return undefined;', ') return undefined;'),
    inFile(history, ' || bytes > sharePerCut * bytesMax;', ';'),
  ),
  keyMutant(
    'a past that is too large is forgotten as a whole',
    inFile(history, '    if (!isOver) break;\n', ''),
  ),
  keyMutant(
    'what was cut off the past counts on',
    inFile(
      history,
      '  for (let gone = sets.first; gone <= oldest; gone += 1) bytes -= sizeOf(history, gone);\n',
      '',
    ),
  ),
  keyMutant(
    'whatever is old is forgotten as soon as something is too old',
    inFile(keys, 'draft.at.nowMs - state.limits.ageMs', 'draft.at.nowMs'),
  ),
  keyMutant(
    'no past is ever too old',
    inFile(keys, 'if (limits.ageMs === 0 ||', 'if (limits.ageMs >= 0 ||'),
  ),
  keyMutant(
    'a smaller limit of the past holds from the next write on',
    inFile(
      operations,
      'trimmed({ ...draft.get(keysSlot), limits })',
      '{ ...draft.get(keysSlot), limits }',
    ),
  ),
  keyMutant(
    'revisions that are still to come are forgotten',
    inFile(
      operations,
      "if (revision > newestRevision(state)) throw new Aborted('futureRevision');",
      '',
    ),
  ),
  keyMutant(
    'a watcher is told that a key is gone which one transaction has made and removed',
    inFile(watching, 'deletes && isRecord(change.before) : puts', 'deletes : puts'),
  ),
  keyMutant(
    'who watches what is put is told what is deleted',
    inFile(watching, 'deletes && isRecord(change.before) : puts', 'isRecord(change.before) : puts'),
  ),
  keyMutant(
    'who watches what is deleted is told what is put',
    inFile(
      watching,
      'deletes && isRecord(change.before) : puts',
      'deletes && isRecord(change.before) : true',
    ),
  ),
  keyMutant(
    'a watcher is told what a key is now, not what the change has made of it',
    inFile(
      watching,
      'const version = versionAt(history, newest, revision);',
      'const version = versionAt(history, newest, Infinity);',
    ),
  ),
  keyMutant(
    'a watcher is told what is there as what was there before',
    inFile(
      watching,
      'isRecord(before) ? item(before)',
      'isRecord(before) ? item(isRecord(version) ? version : before)',
    ),
  ),
  keyMutant(
    'a watcher is told what was there before though it does not want that',
    inFile(
      watching,
      'withPrevious && isRecord(before)',
      '(withPrevious || before) && isRecord(before)',
    ),
  ),
  keyMutant(
    'a watch from a place that is forgotten begins with what is left',
    inFile(watching, '    demandTold(state, place);\n', ''),
  ),
  keyMutant(
    'the end of a range belongs to it',
    inFile('machines/kv/reserved.ts', 'key < end);', 'key <= end);'),
  ),
  keyMutant(
    'what somebody made for one thing is shared with others',
    inFile(table, "  draft.demand(!known.isPrivate, 'leaseIsPrivate');\n", ''),
  ),
  keyMutant(
    'a lease that others share ends with the first key that is deleted',
    inFile(table, 'granted.get(key)?.isPrivate) keys.push', 'granted.has(key)) keys.push'),
  ),
  keyMutant(
    'a lease that is named twice ends twice',
    inFile(table, '[...new Set(leases)]', '[...leases]'),
  ),
  keyMutant(
    'a renewal by the log leaves no trace by which a stale end is told',
    inFile(table, 'renewals: known.renewals + 1', 'renewals: known.renewals'),
  ),
  keyMutant(
    'a key that has moved to another lease still hangs on the first',
    inFile(
      'machines/kv/lease-index.ts',
      'before === 0 ? attached : attached.without(',
      'before === 0 || after > 0 ? attached : attached.without(',
    ),
  ),
  keyMutant(
    'a watch skips what it has no room to look at',
    inFile(
      watching,
      'return { changes: told, through };',
      'return { changes: told, through: newestRevision(state) };',
    ),
  ),
];
