import test from 'ava';
import { createLog, findMatchHint, hasPosition, termAt } from '../../../src/consensus/state/log.ts';
import type { LogIndex, Term } from '../../../src/consensus/state/types.ts';
import { at, makeEntries } from '../fixtures.ts';

/**
 * Creates a log as after a restart, with entries 8 to 12 in terms 2, 2, 2, 5, 5. Entry 8 is the
 * base, up to which the log is compacted.
 */
const compactedLog = () =>
  createLog({
    base: at(2, 8),
    runs: [
      { term: 2 as Term, firstIndex: 8 as LogIndex },
      { term: 5 as Term, firstIndex: 11 as LogIndex },
    ],
    lastIndex: 12 as LogIndex,
    tail: makeEntries([2, 2, 2, 5, 5], 8),
  });

test('a compacted log returns the terms of the last compacted entry and later entries, but not of earlier ones', t => {
  const log = compactedLog();
  t.deepEqual(
    [7, 8, 9, 11, 12, 13].map(index => termAt(log, index)),
    [undefined, 2, 2, 5, 5, undefined] as never,
  );
  t.true(hasPosition(log, at(2, 8)));
  t.false(hasPosition(log, at(0, 0)));
  t.deepEqual(
    log.tail.map(({ index }) => Number(index)),
    [9, 10, 11, 12],
  );
});

test('findMatchHint, which suggests where two diverged logs may match, never returns an index before the compaction point or past the end', t => {
  const log = compactedLog();
  for (let term = 0; term <= 6; term += 1) {
    for (let index = 0; index <= 20; index += 1) {
      const { index: found } = findMatchHint(log, at(term, index));
      t.true(found >= 8 && found <= 12, `${term}.${index}`);
    }
  }
  t.deepEqual(findMatchHint(log, at(4, 12)), at(2, 10));
  t.deepEqual(findMatchHint(log, at(1, 12)), at(2, 8));
});
