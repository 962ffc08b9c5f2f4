import { count, fields, flag, list, optional, refined, text } from '../../common/codec/codecs.ts';
import {
  awaitedConsumersMax,
  consumerErrorMaxLength,
  consumerWaitMaxMs,
} from '../../common/consumer-limits.ts';
import { featureLevels } from '../../common/feature-levels.ts';
import {
  consumerNameMaxLength,
  consumerNameRule,
  isConsumerName,
  toConsumerLock,
} from '../../common/journal-filter.ts';
import { quoteToken } from '../../common/tokenize.ts';
import { Aborted, type Draft } from '../contract/draft.ts';
import { operation, query, unitCost } from '../contract/machine.ts';
import { noResultBytes } from '../contract/memory-estimate.ts';
import { needs, type Permission } from '../contract/permission.ts';
import { refused, remedyWithReserve } from '../contract/when-full.ts';
import { findHighestGroupFloor } from './groups.ts';
import { findDivergence } from './histories.ts';
import { listDeleted } from './losses.ts';
import { countRemovals } from './removals.ts';
import { addMissed } from './retention-state.ts';
import { type Consumer, historyCodec, type JournalState, journalSlot } from './state.ts';
import { needsStreams, streamFilterFields } from './streams.ts';

/* A consumer is a named position in the journal. A lock decides which process works on it. */

export const consumersMax = 1000;
/** Allows for the longest name, with the longest filter or error. */
export const consumerRowBytes = 1000;

export const consumerNameCodec = refined(
  text({ max: consumerNameMaxLength }),
  isConsumerName,
  `expected ${consumerNameRule}`,
);
const name = consumerNameCodec;
const consumerFields = { name, ...streamFilterFields, next: count() };
export const consumerCodec = fields(consumerFields);
const error = text({ max: 3 * consumerErrorMaxLength });
export const consumerErrorCodec = fields({ name, error });

export const needsConsumer = ({ name }: Pick<Consumer, 'name'>): Permission =>
  needs.lock('write', toConsumerLock(name));

const commonRules = {
  since: featureLevels.journalStreams,
  proposedBy: 'client',
  resultBytes: noResultBytes,
  cost: unitCost,
  text: (operation: object): string => `CONSUMER ${quoteToken(JSON.stringify(operation))}`,
} as const;

/** Creates a consumer at `next` unless it exists, and returns its position. */
export const openConsumer = operation({
  ...commonRules,
  code: 5,
  input: consumerFields,
  output: { next: count() },
  permission: consumer => needs.all([needsConsumer(consumer), needsStreams(consumer)]),
  isAudited: false,
  whenFull: refused,
  apply: (draft, { name, stream, prefix, next }) => {
    const { consumers } = draft.get(journalSlot);
    const existing = consumers.get(name);
    if (existing !== undefined) {
      // Its position has passed the entries that the old filter left out.
      draft.require(existing.stream === stream && existing.prefix === prefix, 'consumerFilter');
      return { next: existing.next };
    }
    draft.require(consumers.size < consumersMax, `tooManyConsumers ${consumersMax}`);
    draft.require(!findDivergence(draft.get(journalSlot), undefined, next - 1), 'consumerRestored');
    saveConsumer(draft, { name, stream, prefix, next });
    recordStart(draft, { name, stream, prefix, next });
    return { next };
  },
});

/**
 * Sets a consumer's position. With `from`, it aborts unless that is the current position, so the
 * other operations of its transaction take effect once per entry.
 */
export const moveConsumer = operation({
  ...commonRules,
  code: 6,
  input: { name, next: count(), from: optional(count()), history: optional(historyCodec) },
  output: {},
  permission: needsConsumer,
  isAudited: false,
  whenFull: remedyWithReserve,
  apply: (draft, { name, next, from, history }) => {
    const consumer = requireConsumer(draft, name);
    draft.require(from === undefined || from === consumer.next, `consumerMoved ${consumer.next}`);
    // A restore brings back the lock and the position, but perhaps not the entries just processed.
    draft.require(!findDivergence(draft.get(journalSlot), history, next - 1), 'consumerRestored');
    saveConsumer(draft, { ...consumer, next });
    if (next < consumer.next) recordUnrepeatable(draft, consumer, next);
    if (next < consumer.next || next === 0) recordStart(draft, { ...consumer, next });
    clearError(draft, name);
    return {};
  },
});

/** Stores the error that keeps a consumer at `next`, until the consumer moves. */
export const failConsumer = operation({
  ...commonRules,
  since: featureLevels.consumerErrors,
  code: 30,
  input: { name, next: count(), error },
  output: {},
  permission: needsConsumer,
  isAudited: false,
  whenFull: remedyWithReserve,
  apply: (draft, { name, next, error }) => {
    const consumer = requireConsumer(draft, name);
    draft.require(consumer.next === next, `consumerMoved ${consumer.next}`);
    const state = draft.get(journalSlot);
    const consumerErrors = state.consumerErrors.with(name, { name, error });
    draft.set(journalSlot, { ...state, consumerErrors });
    return {};
  },
});

export const removeConsumer = operation({
  ...commonRules,
  code: 7,
  input: { name },
  output: {},
  permission: needsConsumer,
  isAudited: true,
  whenFull: remedyWithReserve,
  apply: (draft, { name }) => {
    requireConsumer(draft, name);
    clearError(draft, name);
    const state = withoutStart(draft.get(journalSlot), name);
    draft.set(journalSlot, { ...state, consumers: state.consumers.without(name) });
    return {};
  },
});

function requireConsumer(draft: Draft, name: string): Consumer {
  const consumer = draft.get(journalSlot).consumers.get(name);
  if (consumer === undefined) throw new Aborted(`consumerNotFound ${name}`);
  return consumer;
}

function saveConsumer(draft: Draft, consumer: Consumer): void {
  const state = draft.get(journalSlot);
  draft.require(consumer.next <= state.lastSeq + 1, `futurePosition ${state.lastSeq + 1}`);
  draft.set(journalSlot, { ...state, consumers: state.consumers.with(consumer.name, consumer) });
}

/** At the oldest entry, a consumer accepts the deletions so far. At any other, it needs every later entry. */
function recordStart(draft: Draft, { name, stream, prefix, next }: Consumer): void {
  if (draft.level < featureLevels.sparedConsumers) return;
  const state = withoutStart(draft.get(journalSlot), name);
  const accepted = next === 0 ? [...listDeleted(state, { stream, prefix, from: 1 })] : [];
  const consumerStarts = state.consumerStarts.with(name, {
    name,
    asOf: next === 0 ? countRemovals(state) : undefined,
    lastDeleted: Math.max(0, ...accepted.map(({ last }) => last)),
  });
  draft.set(journalSlot, { ...state, consumerStarts });
}

function withoutStart(state: JournalState, name: string): JournalState {
  const { consumerStarts, missed, quietRanges } = state;
  const hasAccepted = (consumerStarts.get(name)?.lastDeleted ?? 0) > 0;
  return {
    ...state,
    consumerStarts: consumerStarts.without(name),
    missed: missed.without(name),
    quietRanges: hasAccepted ? quietRanges.without(name) : quietRanges,
  };
}

/** A consumer that moves back cannot repeat the entries that retention has hidden since. */
function recordUnrepeatable(draft: Draft, consumer: Consumer, first: number): void {
  const state = draft.get(journalSlot);
  const last = Math.min(consumer.next, findHighestGroupFloor(state.groupFloors, consumer)) - 1;
  const missed = addMissed(state.missed, { name: consumer.name, first, last });
  draft.set(journalSlot, { ...state, missed });
}

function clearError(draft: Draft, name: string): void {
  const state = draft.get(journalSlot);
  if (state.consumerErrors.get(name) === undefined) return;
  draft.set(journalSlot, { ...state, consumerErrors: state.consumerErrors.without(name) });
}

const needsStatus = ({ name = '' }: { readonly name: string | undefined }): Permission =>
  needs.any([needs.lock('read', toConsumerLock(name)), needs.monitor()]);

/**
 * Lists one consumer or all, with the entries that wait for each. Only the server knows what it
 * retains, so there is no `execute`.
 */
export const consumerProgressQuery = query({
  input: { name: optional(name) },
  output: {
    consumers: list(
      fields({
        ...consumerFields,
        holder: optional(text({ max: 1024 })),
        lag: count(),
        overtaken: flag,
        stuck: flag,
        /** The age of the first waiting entry. */
        ageMs: optional(count()),
        error: optional(error),
      }),
    ),
  },
  permission: needsStatus,
  cost: ({ consumers }: JournalState, { name }) => (name === undefined ? 1 + consumers.size : 1),
});

/**
 * Waits until one of the consumers may have an entry at or after `from`, or no longer has the given
 * position, filter or history. The results are in the order of the request.
 */
export const awaitConsumersQuery = query({
  input: {
    consumers: list(
      fields({ ...consumerFields, from: count({ min: 1 }), history: optional(historyCodec) }),
      { max: awaitedConsumersMax },
    ),
    waitMs: count({ max: consumerWaitMaxMs }),
  },
  output: { consumers: list(fields({ from: count(), ready: flag, changed: flag })) },
  permission: ({ consumers }) =>
    needs.all([needs.someKeyOrLock('write'), ...consumers.map(needsConsumer)]),
  // It reads only memory, and must not occupy the budget of expensive reads while it waits.
  cost: unitCost,
});
