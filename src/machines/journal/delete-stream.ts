import { flag } from '../../common/codec/codecs.ts';
import { featureLevels } from '../../common/feature-levels.ts';
import { matchesStream } from '../../common/journal-filter.ts';
import { quoteToken } from '../../common/tokenize.ts';
import { getState } from '../contract/draft.ts';
import { stepwiseOperation } from '../contract/machine.ts';
import { noResultBytes } from '../contract/memory-estimate.ts';
import { needs } from '../contract/permission.ts';
import { remedy } from '../contract/when-full.ts';
import { conditionInput, requireStreamEnd } from './appends.ts';
import { beginRemoval } from './begin-removal.ts';
import { needsConsumer } from './consumers.ts';
import { type Consumer, type JournalState, journalSlot } from './state.ts';
import { streamNameCodec } from './streams.ts';
import { trimByName } from './trims.ts';

/**
 * Deletes a stream up to the end that it has when the operation is applied. With `after`, it aborts
 * unless that is the stream's last entry. Without `force`, it aborts if a consumer needs an entry.
 */
export const deleteStream = stepwiseOperation({
  code: 44,
  since: featureLevels.streamDeletion,
  input: { stream: streamNameCodec, ...conditionInput, force: flag },
  output: { existed: flag },
  // Only a caller who could move a consumer past the entries may take them from it.
  permission: ({ stream, force }, states) =>
    needs.all([
      needs.stream('delete', stream),
      ...(force ? listReaders(getState(states, journalSlot), stream).map(needsConsumer) : []),
    ]),
  proposedBy: 'client',
  // Applications delete so often that they would push all other records out of the audit trail.
  isAudited: false,
  whenFull: remedy,
  resultBytes: noResultBytes,
  cost: (_, states) => 1 + getState(states, journalSlot).consumers.size,
  *apply(draft, { stream, force, ...condition }) {
    const journal = draft.get(journalSlot);
    const { last } = requireStreamEnd(draft, stream, condition);
    if (last === 0) return { existed: false };
    // A reader needs an entry of the stream exactly if it needs the last, so no search is necessary.
    const behind = listReaders(journal, stream).filter(({ next }) => next <= last);
    draft.require(force || behind.length === 0, `consumerBehind ${behind[0]?.name}`);
    const state = beginRemoval(draft, consumer => behind.includes(consumer));
    draft.set(journalSlot, yield* trimByName(state, { name: stream, isPrefix: false }, last + 1));
    return { existed: true };
  },
  text: ({ stream, after, force }) =>
    `DELETE_STREAM ${quoteToken(stream)}${after === undefined ? '' : ` AFTER ${after}`}${force ? ' FORCE' : ''}`,
});

const listReaders = ({ consumers }: JournalState, name: string): Consumer[] =>
  consumers.values().filter(consumer => matchesStream(consumer, name));
