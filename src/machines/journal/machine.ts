import type { Codec } from '../../common/codec/codec.ts';
import {
  bytes,
  count,
  fields,
  flag,
  identifier,
  list,
  optional,
} from '../../common/codec/codecs.ts';
import { storedBatchText } from '../../common/codec/stored-json.ts';
import { featureLevels } from '../../common/feature-levels.ts';
import { quoteToken } from '../../common/tokenize.ts';
import type { Draft, Slot } from '../contract/draft.ts';
import {
  changeFeed,
  machine,
  noLeases,
  noTimers,
  operation,
  persisted,
  persistedValue,
  query,
  stepwiseOperation,
  unitCost,
} from '../contract/machine.ts';
import { noResultBytes } from '../contract/memory-estimate.ts';
import { needs } from '../contract/permission.ts';
import { refused, remedy, unlimitedQuota } from '../contract/when-full.ts';
import { type BatchIdHash, BatchTable } from './batch-table.ts';
import { extendChecksum, initialChecksum } from './checksum.ts';
import { PositionTable } from './position-table.ts';

/**
 * The journal: JSON objects appended by clients, numbered from 1 in log order.
 *
 * The entries themselves stay in the Raft log. The state holds their log positions (`places`) until
 * they are archived, and an index of recent batches by ID.
 */
export type JournalState = {
  /** The entries before this sequence number have been trimmed. */
  readonly firstSeq: number;
  readonly lastSeq: number;
  /** Covers the entries appended from feature level 9 on, so that the state hash does too. */
  readonly checksum: number;
  /** The log position of each retained batch. */
  readonly places: PositionTable;
  readonly byBatchId: BatchTable;
};

/**
 * Number of recent batches that can be looked up by ID. Older entries remain readable by number.
 */
export const indexedBatchesMax = 100_000;
export const batchIdMaxBytes = 256;
const batchRowBytes = 56;
const checksumStepBytes = 256 * 1024;
const pageMaxEntries = 10_000;
/** The cost of reading a batch from a file, in rows. It also limits how many are in memory at once. */
const fileReadRows = 200;

export const journalSlot: Slot<JournalState, 'journal'> = {
  name: 'journal',
  create: () => ({
    firstSeq: 1,
    lastSeq: 0,
    checksum: initialChecksum,
    places: new PositionTable(),
    byBatchId: new BatchTable(indexedBatchesMax),
  }),
};

const batchId = identifier({ max: batchIdMaxBytes });

/** Appends a JSON array of objects to the journal, exactly as submitted. */
const appendOperation = stepwiseOperation({
  code: 1,
  since: featureLevels.initial,
  input: { batchId, count: count({ min: 1 }), data: bytes() },
  output: { batchId, first: count(), last: count() },
  permission: needs.writeJournal,
  proposedBy: 'client',
  isAudited: false,
  whenFull: {
    ...refused,
    // The journal is on disk. Memory holds only a table of bounded size.
    quotaFactor: () => unlimitedQuota,
  },
  resultBytes: noResultBytes,
  cost: unitCost,
  *apply(draft, { batchId, count, data }) {
    const state = draft.get(journalSlot);
    const batch = { batchId, first: state.lastSeq + 1, last: state.lastSeq + count };
    let { checksum } = state;
    const coveredBytes = draft.level < featureLevels.journalTrim ? 0 : data.length;
    for (let start = 0; start < coveredBytes; start += checksumStepBytes) {
      if (start > 0) yield;
      checksum = extendChecksum(checksum, data, start, start + checksumStepBytes);
    }
    draft.set(journalSlot, { ...state, lastSeq: batch.last, checksum });
    draft.onCommit(() => indexBatch(draft, batch));
    return batch;
  },
  text: ({ data }) => `PUT_ALL ${quoteToken(storedBatchText(data))}`,
});

function indexBatch(
  draft: Draft,
  { batchId, first, last }: { readonly batchId: string; readonly first: number; last: number },
): void {
  const { places: positions, byBatchId } = draft.get(journalSlot);
  const { at, succeeded } = draft;
  const { term, index, item } = at;
  positions.add({ first, index, item, isOfFailure: !succeeded });
  byBatchId.set(batchId, { first, last, term, index });
}

/** Drops the entries before a sequence number. Each server then deletes them from its files. */
const trimOperation = operation({
  code: 2,
  since: featureLevels.journalTrim,
  input: { before: count({ min: 1 }) },
  output: { trimmedCount: count(), firstKept: count(), lastSeq: count() },
  permission: needs.admin,
  proposedBy: 'client',
  isAudited: true,
  whenFull: remedy,
  resultBytes: noResultBytes,
  cost: unitCost,
  apply: (draft, { before }) => {
    const state = draft.get(journalSlot);
    const { firstSeq, lastSeq } = state;
    draft.require(before <= lastSeq + 1, `futureEntry ${lastSeq + 1}`);
    const firstKept = Math.max(firstSeq, before);
    draft.set(journalSlot, { ...state, firstSeq: firstKept });
    return { trimmedCount: firstKept - firstSeq, firstKept, lastSeq };
  },
  text: ({ before }) => `TRIM ${before}`,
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
  permission: () => needs.any([needs.readJournal(), needs.writeJournal()]),
  cost: unitCost,
  execute: ({ byBatchId }: JournalState, { batchId }) => ({
    found: byBatchId.get(batchId),
    rememberedCount: indexedBatchesMax,
  }),
});

const entryFields = { seq: count(), term: count(), data: bytes() };

/**
 * Reads journal entries, starting at a sequence number. The server reads them from the Raft log and
 * the archive files, so the query has no `execute`.
 */
const entriesQuery = query({
  input: { from: count({ min: 1 }), limit: count({ max: pageMaxEntries }) },
  output: {
    entries: list(fields(entryFields)),
    /** Sequence number of the latest entry, or 0 if there is none. */
    lastSeq: count(),
    /** Sequence number of the oldest retained entry. */
    firstKept: count(),
  },
  permission: needs.readJournal,
  cost: ({ lastSeq }: JournalState, { from, limit }) =>
    from > lastSeq ? 1 : fileReadRows + Math.min(limit, lastSeq - from + 1),
});

/**
 * Finds the oldest retained entry that is younger than `ageMs`, or else the next sequence number.
 * The server reads the timestamps from its files, so the query has no `execute`.
 */
const firstWithinQuery = query({
  input: { ageMs: count() },
  output: { seq: count() },
  permission: needs.admin,
  cost: () => fileReadRows,
});

/** The feed of new entries, which the host serves too. The cursor is a sequence number. */
const changes = changeFeed({
  input: {},
  output: entryFields,
  permission: needs.readJournal,
  cursor: ({ lastSeq }: JournalState) => lastSeq,
  after: () => {
    throw new RangeError('journal entries are not in the state; the host must read them');
  },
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

/** The journal state machine: an append-only sequence of JSON objects. */
export const journal = machine(journalSlot, {
  code: 1,
  since: featureLevels.initial,
  operations: { append: appendOperation, trim: trimOperation },
  conditions: {},
  queries: { batch, entries: entriesQuery, firstWithin: firstWithinQuery },
  timerRule: noTimers,
  leasesEnded: noLeases,
  parts: {
    lastSeq: persistedValue(count(), 0),
    // The next two sections are empty below level 9, so that older servers can read the snapshot.
    firstSeq: persisted({
      row: count({ min: 1 }),
      capture: (firstSeq: number) => (firstSeq === 1 ? [] : [firstSeq]),
      restore: rows => rows.at(-1) ?? 1,
    }),
    checksum: persisted({
      row: uint32Codec,
      capture: (checksum: number) => (checksum === initialChecksum ? [] : [checksum]),
      restore: rows => rows.at(-1) ?? initialChecksum,
    }),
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
  changes,
  afterRestore: state => state,
  // The table of log positions (`places`) is not counted. Its size differs between replicas,
  // because each trims it when it takes a snapshot.
  memoryBytes: ({ byBatchId }) => byBatchId.size * batchRowBytes,
  metrics: ({ lastSeq }) => ({ entries: lastSeq }),
});
