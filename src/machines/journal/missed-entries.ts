import type { ValueOf } from '../../common/codec/codec.ts';
import { count, fields, flag, list, optional, text } from '../../common/codec/codecs.ts';
import type { PersistentMap } from '../../common/collections/persistent-map.ts';
import { featureLevels } from '../../common/feature-levels.ts';
import { consumerNameMaxLength, toConsumerLock } from '../../common/journal-filter.ts';
import { quoteToken } from '../../common/tokenize.ts';
import { operation, query, unitCost } from '../contract/machine.ts';
import { noResultBytes } from '../contract/memory-estimate.ts';
import { needs } from '../contract/permission.ts';
import { remedyWithReserve } from '../contract/when-full.ts';
import { consumerNameCodec, consumersQuery } from './consumers.ts';
import { type MissedEntries, missedCodec } from './retention-state.ts';
import { type JournalState, journalSlot } from './state.ts';

/* A consumer passes over the entries that retention has hidden. The loss is kept until it is accepted. */

/** A consumer, and the last of its entries that a trim hides. */
export const unreadCodec = fields({ name: text({ max: consumerNameMaxLength }), last: count() });
export type Unread = ValueOf<typeof unreadCodec>;

export function recordMissed(
  { consumers, missed }: JournalState,
  unread: readonly Unread[],
): PersistentMap<MissedEntries> {
  return unread.reduce((recorded, { name, last }) => {
    const next = consumers.get(name)?.next ?? 0;
    // The consumer may have moved since the leader's search.
    if (next === 0 || next > last) return recorded;
    const known = recorded.get(name) ?? { first: next, last };
    const range = { first: Math.min(known.first, next), last: Math.max(known.last, last) };
    return recorded.with(name, { name, ...range });
  }, missed);
}

export const acceptLoss = operation({
  code: 42,
  since: featureLevels.retentionGroups,
  input: { name: consumerNameCodec },
  output: { existed: flag },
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
    return { existed: state.missed.has(name) };
  },
  text: operation => `CONSUMER ${quoteToken(JSON.stringify(operation))}`,
});

export const missedQuery = query({
  input: { name: optional(consumerNameCodec) },
  output: { consumers: list(missedCodec) },
  permission: consumersQuery.permission,
  cost: ({ missed }: JournalState) => 1 + missed.size,
  execute: ({ missed }: JournalState, { name }) => ({
    consumers: missed.values().filter(entry => entry.name === (name ?? entry.name)),
  }),
});
