import { count } from '../../common/codec/codecs.ts';
import { featureLevels } from '../../common/feature-levels.ts';
import { counterMax } from '../../common/types.ts';
import { type CounterRule, type JumpPoint, operation, unitCost } from '../contract/machine.ts';
import { beginHistory } from './histories.ts';
import { advanceRemovals } from './removals.ts';
import { type JournalState, journalSlot } from './state.ts';
import { adminRules } from './trims.ts';

/** No transaction has this index, so the position of a skipped range is not counted as an append. */
const noItem = 2 ** 31 - 1;
/** Bounds the ranges that `skipNumbers` can add, because each read searches them. */
const skippedRangesMax = 4096;

/** The journal's sequence numbers, which a restored cluster's first command moves ahead. */
export const entryCounter: CounterRule<JournalState> = {
  last: ({ lastSeq }) => lastSeq,
  jump: (journal, floor, at) => {
    if (at.level < featureLevels.skippedNumbers) return beginHistory(journal, floor);
    addPosition(journal, floor, at);
    return skipThrough(journal, floor);
  },
};

/** Ends a restore from text, which replays its writes into a running cluster. */
export const skipNumbers = operation({
  ...adminRules,
  code: 50,
  since: featureLevels.skippedNumbers,
  input: { through: count({ max: counterMax }) },
  output: {},
  cost: unitCost,
  apply: (draft, { through }) => {
    const journal = draft.get(journalSlot);
    // The positions of a transaction's appends must stay adjacent.
    const isFirst = journal.lastSeq === draft.before(journalSlot).lastSeq;
    draft.require(
      isFirst && through > journal.lastSeq && journal.skipped.length < skippedRangesMax,
      `cannotSkip ${journal.lastSeq}`,
    );
    draft.set(journalSlot, skipThrough(advanceRemovals(journal, through), through));
    draft.onCommit(() => addPosition(journal, through, draft.at));
    return {};
  },
  text: ({ through }) => `SKIP ${through}`,
});

const skipThrough = (journal: JournalState, last: number): JournalState => ({
  ...beginHistory(journal, last),
  lastSeq: last,
  skipped: [...journal.skipped, { first: journal.lastSeq + 1, last }],
});

/** Gives the range a place in the log, from which it is read and archived as a hole. */
function addPosition(
  { places, lastSeq, checksum }: JournalState,
  last: number,
  { index, term, wallMs }: Omit<JumpPoint, 'level'>,
): void {
  places.add(
    { first: lastSeq + 1, index, item: noItem, isOfFailure: false },
    {
      term,
      wallMs,
      stream: undefined,
      count: last - lastSeq,
      data: new Uint8Array(),
      traceBytes: 0,
      source: undefined,
      previousChecksum: checksum,
      checksum,
    },
  );
}
