import { inFile, type Mutant, withFocus } from './mutant.ts';

const mutant = withFocus('restore');
const jump = 'machines/runtime/apply/restore-jump.ts';
const skip = 'machines/journal/skip-numbers.ts';
const queries = 'host/journal/journal-queries.ts';
const histories = 'machines/journal/histories.ts';

/** Mutants of the counters and journal histories of a restored cluster. */
export const restoreMutants: readonly Mutant[] = [
  mutant(
    'restore: the jump depends only on the backup',
    inFile(jump, 'wallMs * numbersPerMs', '0'),
  ),
  mutant(
    'restore: a clock that is behind lowers the counters',
    inFile(jump, 'clockFloor > highest && ', ''),
  ),
  mutant('restore: session IDs are log indexes', inFile(jump, 'floor - entry.index', '0')),
  mutant('restore: tokens do not jump', inFile(jump, 'state.token = floor;', '')),
  mutant(
    'restore: counters jump under a held level',
    inFile(jump, 'level < featureLevels.restoreJump', 'level < 0'),
  ),
  mutant(
    'restore: the base index pushes counters ahead of the clock',
    inFile(
      'machines/runtime/restored-state.ts',
      'state.level >= featureLevels.restoreJump',
      'false',
    ),
  ),
  mutant(
    'restore: a new BullMQ queue counts from 1',
    inFile('machines/bullmq/placement.ts', 'state.idFloor', '0'),
  ),
  mutant(
    'restore: two restores of one backup share a history',
    inFile(histories, 'floor.toString(36)', 'String(journal.histories.length + 1)'),
  ),
  mutant(
    'restore: a history ends at the latest restore',
    inFile(histories, 'histories[index + 1]', 'histories.slice(index + 1).at(-1)'),
  ),
  mutant(
    'history: a new cluster has the history of every other',
    inFile('machines/runtime/apply/raise-level.ts', 'history !== undefined &&', 'false &&'),
  ),
  mutant(
    'history: an upgrade changes it',
    inFile(
      'machines/runtime/apply/raise-level.ts',
      'state.level === featureLevels.initial && ',
      '',
    ),
  ),
  mutant(
    'history: it is random below its feature level',
    inFile('machines/runtime/apply/raise-level.ts', 'level >= featureLevels.randomHistory', 'true'),
  ),
  mutant(
    'history: the first one replaces that of a restore',
    inFile('machines/journal/histories.ts', 'journal.histories.length > 0', 'false'),
  ),
  mutant(
    'restore: another command can precede the raise of the level',
    inFile('host/core/restore-finisher.ts', 'requests.onProposing(propose), ', ''),
  ),
  mutant(
    'skipped numbers: a restore uses the lost numbers again',
    inFile(skip, 'at.level < featureLevels.skippedNumbers', 'true'),
  ),
  mutant(
    'skipped numbers: a restore skips below its feature level',
    inFile(skip, 'at.level < featureLevels.skippedNumbers', 'false'),
  ),
  mutant(
    'skipped numbers: a restore takes the count of removals back',
    inFile('machines/journal/removals.ts', 'advanceRemovals(journal, floor)', 'journal'),
  ),
  mutant(
    'skipped numbers: a restore from text keeps the count of removals',
    inFile(skip, 'advanceRemovals(journal, through)', 'journal'),
  ),
  mutant(
    'skipped numbers: a skip can go backwards',
    inFile(skip, 'through > journal.lastSeq &&', ''),
  ),
  mutant(
    'skipped numbers: a lost position passes without a history',
    inFile(histories, 'range === undefined || seq === range.last', 'true'),
  ),
  mutant(
    'skipped numbers: the end of the range is refused',
    inFile(histories, ' || seq === range.last', ''),
  ),
  mutant(
    'skipped numbers: a position of another restore is told that it shares entries',
    inFile(histories, 'seq < restoredSeqMin', 'true'),
  ),
  mutant(
    'skipped numbers: a tail starts at a lost position',
    inFile(queries, 'findDivergence(journal, history, after)', 'undefined'),
  ),
  mutant(
    'skipped numbers: a position is judged before the jump',
    inFile(queries, 'isJustRestored(state) &&', 'false &&'),
  ),
  mutant(
    'skipped numbers: they count as a loss',
    inFile('machines/journal/losses.ts', 'skipUnused(journal, ', 'Math.max(0, '),
  ),
  mutant(
    'skipped numbers: a trim ends within them',
    inFile('machines/journal/trims.ts', 'toTrimEnd(state, input.before)', 'input.before'),
  ),
  mutant(
    'skipped numbers: a tick precedes the jump',
    inFile('host/core/restore-finisher.ts', 'isFirst: true', 'isFirst: false'),
  ),
];
