import { fields, list } from '../../common/codec/codecs.ts';
import { query } from '../contract/machine.ts';
import { consumerNameCodec, consumerProgressQuery } from './consumers.ts';
import { lostRangeFields } from './lost-ranges.ts';
import { findConsumerLossIn } from './overtaking.ts';
import type { JournalState } from './state.ts';

/** Returns, for each overtaken consumer, the range that has the entries that it may lack. */
export const consumerLossesQuery = query({
  input: consumerProgressQuery.input,
  output: { consumers: list(fields({ name: consumerNameCodec, ...lostRangeFields })) },
  permission: consumerProgressQuery.permission,
  cost: consumerProgressQuery.cost,
  execute: (journal: JournalState, { name }) => {
    const { consumers } = journal;
    const selected =
      name === undefined ? consumers.values() : consumers.valuesIn(name, `${name}\0`);
    return {
      consumers: selected.flatMap(consumer => {
        const loss = findConsumerLossIn(journal, consumer);
        if (loss?.oldest === undefined) return [];
        return { name: consumer.name, firstSeq: loss.firstSeq, lastSeq: loss.oldest - 1 };
      }),
    };
  },
});
