import type { Codec } from '../../common/codec/codec.ts';
import { count, fields, flag, optional } from '../../common/codec/codecs.ts';
import { featureLevels } from '../../common/feature-levels.ts';
import { getState, type States } from '../contract/draft.ts';
import {
  derived,
  machine,
  noLeases,
  noTimers,
  persisted,
  persistedMap,
  persistedValue,
  query,
  stepwiseOperation,
  unitCost,
} from '../contract/machine.ts';
import { noResultBytes, sumBytes } from '../contract/memory-estimate.ts';
import { needs } from '../contract/permission.ts';
import { remedy } from '../contract/when-full.ts';
import { append, appendToStream, batchId, endGroup } from './appends.ts';
import { type BatchIdHash, BatchTable } from './batch-table.ts';
import { initialChecksum } from './checksum.ts';
import {
  awaitConsumersQuery,
  consumerCodec,
  consumerErrorCodec,
  consumerProgressQuery,
  consumerRowBytes,
  consumersQuery,
  failConsumer,
  moveConsumer,
  openConsumer,
  removeConsumer,
} from './consumers.ts';
import { beginHistory, historiesSection } from './histories.ts';
import { PositionTable } from './position-table.ts';
import { entriesFeed, entriesQuery, firstWithinQuery, selectFeed, selectQuery } from './select.ts';
import { indexedBatchesMax, type JournalState, journalSlot } from './state.ts';
import { forgetStreams, streamCodec, streamsQuery, weighStream } from './streams.ts';

const batchRowBytes = 56;

const countStreams = (_: unknown, states: States): number =>
  1 + getState(states, journalSlot).streams.size;

/** Drops the entries before a sequence number. Each server then deletes them from its files. */
const trimOperation = stepwiseOperation({
  code: 2,
  since: featureLevels.journalTrim,
  input: { before: count({ min: 1 }) },
  output: { trimmedCount: count(), firstKept: count(), lastSeq: count() },
  permission: needs.admin,
  proposedBy: 'client',
  isAudited: true,
  whenFull: remedy,
  resultBytes: noResultBytes,
  cost: (trim, states) =>
    trim.before <= getState(states, journalSlot).firstSeq ? 1 : countStreams(trim, states),
  *apply(draft, { before }) {
    const state = draft.get(journalSlot);
    const { firstSeq, lastSeq } = state;
    draft.require(before <= lastSeq + 1, `futureEntry ${lastSeq + 1}`);
    // The trim to `firstSeq` has already forgotten every stream that this one could.
    if (before <= firstSeq) return { trimmedCount: 0, firstKept: firstSeq, lastSeq };
    draft.set(journalSlot, {
      ...state,
      ...(yield* forgetStreams(state, before)),
      firstSeq: before,
    });
    return { trimmedCount: before - firstSeq, firstKept: before, lastSeq };
  },
  text: ({ before }) => `TRIM ${before}`,
});

/** Removes the streams whose entries the leader's retention has dropped. */
const forgetOperation = stepwiseOperation({
  code: 4,
  since: featureLevels.journalStreams,
  input: { before: count({ min: 1 }) },
  output: {},
  permission: needs.server,
  proposedBy: 'leader',
  isAudited: false,
  whenFull: remedy,
  resultBytes: noResultBytes,
  cost: countStreams,
  *apply(draft, { before }) {
    const state = draft.get(journalSlot);
    draft.set(journalSlot, { ...state, ...(yield* forgetStreams(state, before)) });
    return {};
  },
  text: ({ before }) => `FORGET_STREAMS ${before}`,
});

const positionCodec = fields({
  first: count(),
  index: count(),
  item: count(),
  isOfFailure: flag,
});
const batchFields = { first: count(), last: count(), term: count(), index: count() };

/** Looks up a committed batch by its ID. */
const batch = query({
  input: { batchId },
  output: { found: optional(fields(batchFields)), rememberedCount: count() },
  permission: () => needs.any([needs.stream('read', undefined), needs.stream('write', undefined)]),
  cost: unitCost,
  execute: ({ byBatchId }: JournalState, { batchId }) => ({
    found: byBatchId.get(batchId),
    rememberedCount: indexedBatchesMax,
  }),
});

const uint32Codec = count({ max: 2 ** 32 - 1 });
const hashCodec: Codec<BatchIdHash> = {
  write: (writer, id) => {
    for (const part of id) uint32Codec.write(writer, part);
  },
  read: reader => [
    uint32Codec.read(reader),
    uint32Codec.read(reader),
    uint32Codec.read(reader),
    uint32Codec.read(reader),
  ],
};

/** The section is empty while the number has its initial value, so that older servers can read it. */
const persistedOnceChanged = (row: Codec<number>, initial: number) =>
  persisted({
    row,
    capture: (value: number) => (value === initial ? [] : [value]),
    restore: rows => rows.at(-1) ?? initial,
  });

/** The journal state machine: an append-only sequence of JSON objects. */
export const journal = machine(journalSlot, {
  code: 1,
  since: featureLevels.initial,
  operations: {
    append,
    trim: trimOperation,
    appendToStream,
    endGroup,
    forgetStreams: forgetOperation,
    openConsumer,
    moveConsumer,
    failConsumer,
    removeConsumer,
  },
  conditions: {},
  queries: {
    batch,
    entries: entriesQuery,
    firstWithin: firstWithinQuery,
    select: selectQuery,
    streams: streamsQuery,
    consumerProgress: consumerProgressQuery,
    awaitConsumers: awaitConsumersQuery,
    consumers: consumersQuery,
  },
  timerRule: noTimers,
  leasesEnded: noLeases,
  parts: {
    lastSeq: persistedValue(count(), 0),
    firstSeq: persistedOnceChanged(count({ min: 1 }), 1),
    checksum: persistedOnceChanged(uint32Codec, initialChecksum),
    validFrom: persistedOnceChanged(count(), 0),
    histories: historiesSection,
    streams: persistedMap(streamCodec, ({ name }) => name),
    streamBytes: derived(({ streams }: JournalState) => sumBytes(streams.values(), weighStream)),
    forgottenBefore: persistedOnceChanged(count({ min: 1 }), 1),
    consumers: persistedMap(consumerCodec, ({ name }) => name),
    consumerErrors: persistedMap(consumerErrorCodec, ({ name }) => name),
    places: persisted({
      row: positionCodec,
      // Each server drops the positions of the entries that it has archived.
      isLocal: true,
      capture: (positions: PositionTable) => positions.capture(),
      restore: rows => {
        const positions = new PositionTable();
        for (const row of rows) positions.add(row);
        return positions;
      },
    }),
    byBatchId: persisted({
      row: fields({ id: hashCodec, batch: fields(batchFields) }),
      capture: (batches: BatchTable) => batches.capture(),
      restore: rows => {
        const batches = new BatchTable(indexedBatchesMax);
        for (const { id, batch } of rows) batches.add(id, batch);
        return batches;
      },
    }),
  },
  changes: entriesFeed,
  feeds: { select: selectFeed },
  afterRestore: state => state,
  // Entry numbers have no gaps, so they cannot jump.
  counters: {
    entry: { last: ({ lastSeq }: JournalState) => lastSeq, jump: beginHistory<JournalState> },
  },
  countData: ({ firstSeq, lastSeq, streams, consumers }: JournalState) => ({
    'journal entries': lastSeq - firstSeq + 1,
    streams: streams.size,
    consumers: consumers.size,
  }),
  // The table of log positions (`places`) is not counted. Its size differs between replicas,
  // because each trims it when it takes a snapshot.
  memoryBytes: ({ byBatchId, streamBytes, consumers, consumerErrors }) =>
    byBatchId.size * batchRowBytes +
    streamBytes +
    (consumers.size + consumerErrors.size) * consumerRowBytes,
  metrics: ({ lastSeq, streams }) => ({ entries: lastSeq, streams: streams.size }),
});
