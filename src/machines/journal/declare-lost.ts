import { featureLevels } from '../../common/feature-levels.ts';
import type { SeqRange } from '../../common/seq-range.ts';
import type { Steps } from '../../common/steps.ts';
import { getState } from '../contract/draft.ts';
import { stepwiseOperation } from '../contract/machine.ts';
import { beginRemoval } from './begin-removal.ts';
import { listLostFor, lostRangeFields, withoutLost } from './lost-ranges.ts';
import { type Consumer, type JournalState, journalSlot } from './state.ts';
import type { StreamMap } from './stream-map.ts';
import { adminRules, listTrim } from './trims.ts';

/** Bounds the list, which each read searches. */
export const lostRangesMax = 1000;
const streamsPerStep = 256;

/** Hides a range of entries that no server can read. Every reader that may need one of them fails. */
export const declareLost = stepwiseOperation({
  ...adminRules,
  code: 51,
  since: featureLevels.lostRanges,
  input: lostRangeFields,
  output: {},
  cost: (_, states) => {
    const { streams, consumers } = getState(states, journalSlot);
    return 1 + streams.size + consumers.size;
  },
  *apply(draft, range) {
    const journal = draft.get(journalSlot);
    const [firstSeq, lastSeq] = [Math.max(range.firstSeq, journal.firstSeq), range.lastSeq];
    draft.require(lastSeq <= journal.lastSeq, `futureLoss ${journal.lastSeq}`);
    const added = withoutLost(journal, { firstSeq, lastSeq });
    if (added.length === 0) return {};
    // A trim of the whole journal has made the older ranges unnecessary.
    const kept = journal.lostRanges.filter(lost => lost.lastSeq >= journal.firstSeq);
    const lostRanges = addRange(kept, { firstSeq, lastSeq });
    draft.require(lostRanges.length <= lostRangesMax, `tooManyLostRanges ${lostRangesMax}`);
    const lost = { lostRanges, streamGaps: yield* addGaps(journal, added) };
    const mayLose = (consumer: Consumer): boolean =>
      !listLostFor({ ...journal, ...lost }, consumer, { firstSeq: consumer.next, lastSeq }).next()
        .done;
    const state = beginRemoval(draft, mayLose);
    // Purges, backups, epochs and the page cache notice a listed trim.
    const listed = { stream: undefined, prefix: '', first: firstSeq, before: lastSeq + 1 };
    draft.set(journalSlot, { ...state, ...lost, trims: listTrim(state, listed) });
    return {};
  },
  text: ({ firstSeq, lastSeq }) => `LOST ${firstSeq} ${lastSeq}`,
});

function addRange(ranges: readonly SeqRange[], added: SeqRange): SeqRange[] {
  const earlier = ranges.filter(({ lastSeq }) => lastSeq + 1 < added.firstSeq);
  const later = ranges.filter(({ firstSeq }) => firstSeq - 1 > added.lastSeq);
  const joined = [added, ...ranges.slice(earlier.length, ranges.length - later.length)];
  const firstSeq = Math.min(...joined.map(range => range.firstSeq));
  const lastSeq = Math.max(...joined.map(range => range.lastSeq));
  return [...earlier, { firstSeq, lastSeq }, ...later];
}

/**
 * Records the streams that overlap the ranges now. A stream that ended before them has lost nothing,
 * which its row no longer shows after its next append.
 */
function* addGaps(journal: JournalState, ranges: readonly SeqRange[]): Steps<StreamMap> {
  let gaps = journal.streamGaps;
  let count = 0;
  for (const { name, first, last } of journal.streams.values()) {
    if (++count % streamsPerStep === 0) yield;
    const lowest = ranges.find(({ lastSeq }) => lastSeq >= first);
    if (lowest === undefined || lowest.firstSeq > last) continue;
    const highest = ranges.findLast(({ firstSeq }) => firstSeq <= last) ?? lowest;
    const known = gaps.get(name);
    gaps = gaps.with({
      name,
      first: Math.min(Math.max(first, lowest.firstSeq), known?.first ?? last),
      last: Math.max(Math.min(last, highest.lastSeq), known?.last ?? first),
    });
  }
  return gaps;
}
