import { featureLevels } from '../../common/feature-levels.ts';
import { getState } from '../contract/draft.ts';
import { stepwiseOperation } from '../contract/machine.ts';
import { noResultBytes } from '../contract/memory-estimate.ts';
import { needs } from '../contract/permission.ts';
import { remedy } from '../contract/when-full.ts';
import { getStart } from './consumer-starts.ts';
import { findLoss, type Loss } from './losses.ts';
import { type Consumer, type JournalState, journalSlot } from './state.ts';

/** Whether a consumer may lack an entry. `firstKept` is the oldest entry that the server retains. */
export const isOvertaken = (
  journal: JournalState,
  consumer: Consumer,
  firstKept: number,
): boolean => findConsumerLoss(journal, consumer, firstKept) !== undefined;

function findConsumerLoss(
  journal: JournalState,
  consumer: Consumer,
  firstKept: number,
): Loss | undefined {
  const { name, stream, prefix } = consumer;
  const from = skipQuietRange(journal, consumer);
  const { asOf } = getStart(journal, consumer);
  // Without a record, `missed` is exact for rules, whose floors come without quiet ranges.
  const ignoresRules = !journal.consumerStarts.has(name) && asOf !== undefined && from >= firstKept;
  const state = ignoresRules ? { ...journal, groupFloors: [] } : journal;
  const reader = { stream, prefix, from, asOf, needsStarts: true };
  return findLoss(state, reader, firstKept);
}

/** Like `isOvertaken`, on a server that has dropped all that the state allows it to. */
export const isOvertakenIn = (journal: JournalState, consumer: Consumer): boolean =>
  findConsumerLossIn(journal, consumer) !== undefined;

export const findConsumerLossIn = (journal: JournalState, consumer: Consumer): Loss | undefined =>
  findConsumerLoss(journal, consumer, Math.max(journal.firstSeq, journal.expiredBefore));

/** Returns the consumer's position, or the end of the range in which the leader has found no entry for it. */
export function skipQuietRange(
  { quietRanges }: JournalState,
  { name, stream, prefix, next }: Consumer,
): number {
  const range = quietRanges.get(name);
  const applies =
    range !== undefined && range.stream === stream && range.prefix === prefix && range.from <= next;
  return applies && next > 0 ? Math.max(next, range.before) : next;
}

/**
 * Aborts if the earlier operations of its transaction have overtaken a consumer. It compares the two
 * states, so it guards any operation that removes entries.
 */
export const spareConsumers = stepwiseOperation({
  code: 43,
  since: featureLevels.sparedConsumers,
  input: {},
  output: {},
  permission: needs.admin,
  proposedBy: 'client',
  isAudited: false,
  whenFull: remedy,
  resultBytes: noResultBytes,
  cost: (_, states) => 1 + getState(states, journalSlot).consumers.size,
  *apply(draft) {
    const [earlier, later] = [draft.before(journalSlot), draft.get(journalSlot)];
    for (const consumer of later.consumers.values()) {
      const isSpared = !isOvertakenIn(later, consumer) || isOvertakenIn(earlier, consumer);
      draft.require(isSpared, `consumerBehind ${consumer.name}`);
      yield;
    }
    return {};
  },
  text: () => 'NO-OP',
});
