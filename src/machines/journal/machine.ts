import type { Shape } from '../../common/codec/codec.ts';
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
import { quoted } from '../../common/tokenize.ts';
import type { Draft, Slot } from '../contract/draft.ts';
import {
  kept,
  keptAsOne,
  machine,
  noLeases,
  nothingDue,
  operation,
  query,
} from '../contract/machine.ts';
import { type BatchId, BatchTable } from './batch-table.ts';
import { PlaceTable } from './position-table.ts';

/**
 * The journal: JSON objects appended by clients, numbered from 1 in log order.
 *
 * The entries themselves stay in the Raft log. The state holds their log positions (`places`) until
 * they are archived, and an index of recent batches by ID.
 */
export type JournalState = {
  readonly lastSeq: number;
  readonly places: PlaceTable;
  readonly byBatchId: BatchTable;
};

/**
 * Number of recent batches that can be looked up by ID. Older entries remain readable by number.
 */
export const rememberedBatchesMax = 100_000;
export const batchIdMaxBytes = 256;
const batchRowBytes = 56;
const pageMaxEntries = 10_000;

export const journalSlot: Slot<JournalState, 'journal'> = {
  name: 'journal',
  create: () => ({
    lastSeq: 0,
    places: new PlaceTable(),
    byBatchId: new BatchTable(rememberedBatchesMax),
  }),
};

const batchId = identifier({ max: batchIdMaxBytes });

/** Appends a JSON array of objects to the journal, exactly as submitted. */
const append = operation({
  code: 1,
  takes: { batchId, count: count({ min: 1 }), data: bytes() },
  gives: { batchId, first: count(), last: count() },
  apply: (draft, { batchId, count }) => {
    const { lastSeq, places, byBatchId } = draft.get(journalSlot);
    const batch = { batchId, first: lastSeq + 1, last: lastSeq + count };
    draft.set(journalSlot, { lastSeq: batch.last, places, byBatchId });
    draft.finally(() => note(draft, batch));
    return batch;
  },
  text: ({ data }) => `PUT_ALL ${quoted(storedBatchText(data))}`,
});

function note(
  draft: Draft,
  { batchId, first, last }: { readonly batchId: string; readonly first: number; last: number },
): void {
  const { places, byBatchId } = draft.get(journalSlot);
  const { at, succeeded } = draft;
  const { term, index, item } = at;
  places.add({ first, index, item, isOfFailure: !succeeded });
  byBatchId.set(batchId, { first, last, term, index });
}

const placeRow = fields({
  first: count(),
  index: count(),
  item: count(),
  isOfFailure: flag,
});
const placed = { first: count(), last: count(), term: count(), index: count() };

/** Looks up a committed batch by its ID. */
const batch = query({
  takes: { batchId },
  gives: { found: optional(fields(placed)), rememberedCount: count() },
  answer: ({ byBatchId }: JournalState, { batchId }) => ({
    found: byBatchId.get(batchId),
    rememberedCount: rememberedBatchesMax,
  }),
});

/**
 * Reads entries from a sequence number. The host serves this query from the log and the archive.
 */
const entries = query({
  takes: { from: count({ min: 1 }), limit: count({ max: pageMaxEntries }) },
  gives: {
    entries: list(fields({ seq: count(), term: count(), data: bytes() })),
    /** Sequence number of the latest entry, or 0 if there is none. */
    lastSeq: count(),
    /** Sequence number of the oldest retained entry. */
    firstKept: count(),
  },
});

const word = count({ max: 2 ** 32 - 1 });
const hashShape: Shape<BatchId> = {
  write: (writer, id) => {
    for (const one of id) word.write(writer, one);
  },
  read: reader => [word.read(reader), word.read(reader), word.read(reader), word.read(reader)],
};

/** The journal state machine: an append-only sequence of JSON objects. */
export const journal = machine(journalSlot, {
  code: 1,
  since: 1,
  operations: { append },
  conditions: {},
  queries: { batch, entries },
  due: nothingDue,
  leaseEnded: noLeases,
  parts: {
    lastSeq: keptAsOne(count(), 0),
    places: kept({
      row: placeRow,
      capture: (places: PlaceTable) => places.capture(),
      restore: rows => {
        const places = new PlaceTable();
        for (const row of rows) places.add(row);
        return places;
      },
    }),
    byBatchId: kept({
      row: fields({ id: hashShape, batch: fields(placed) }),
      capture: (batches: BatchTable) => batches.capture(),
      restore: rows => {
        const batches = new BatchTable(rememberedBatchesMax);
        for (const { id, batch } of rows) batches.add(id, batch);
        return batches;
      },
    }),
  },
  changes: undefined,
  raised: state => state,
  // `places` is omitted: each replica trims it at its own snapshots.
  memoryBytes: ({ byBatchId }) => byBatchId.size * batchRowBytes,
  figures: ({ lastSeq }) => ({ entries: lastSeq }),
});
