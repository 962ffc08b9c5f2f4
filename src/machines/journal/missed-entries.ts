import { list, optional } from '../../common/codec/codecs.ts';
import { featureLevels } from '../../common/feature-levels.ts';
import { toConsumerLock } from '../../common/journal-filter.ts';
import { quoteToken } from '../../common/tokenize.ts';
import { operation, query, unitCost } from '../contract/machine.ts';
import { noResultBytes } from '../contract/memory-estimate.ts';
import { needs } from '../contract/permission.ts';
import { remedyWithReserve } from '../contract/when-full.ts';
import { consumerNameCodec, consumerProgressQuery } from './consumers.ts';
import { missedCodec } from './retention-state.ts';
import { type JournalState, journalSlot } from './state.ts';

/* Below the level `sparedConsumers`, consumers passed their losses. Only old logs and gateways need this. */

export const acceptLoss = operation({
  code: 42,
  since: featureLevels.retentionGroups,
  input: { name: consumerNameCodec },
  output: {},
  permission: ({ name }) => needs.lock('write', toConsumerLock(name)),
  proposedBy: 'client',
  isAudited: true,
  whenFull: remedyWithReserve,
  resultBytes: noResultBytes,
  cost: unitCost,
  apply: (draft, { name }) => {
    const state = draft.get(journalSlot);
    draft.require(state.consumers.has(name), `consumerNotFound ${name}`);
    draft.set(journalSlot, { ...state, missed: state.missed.without(name) });
    return {};
  },
  text: operation => `CONSUMER ${quoteToken(JSON.stringify(operation))}`,
});

export const missedQuery = query({
  input: { name: optional(consumerNameCodec) },
  output: { consumers: list(missedCodec) },
  permission: consumerProgressQuery.permission,
  cost: ({ missed }: JournalState) => 1 + missed.size,
  execute: ({ missed }: JournalState, { name }) => ({
    consumers: missed.values().filter(entry => entry.name === (name ?? entry.name)),
  }),
});
