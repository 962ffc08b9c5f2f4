import { splitJsonArray } from '../../common/codec/split-json-array.ts';
import { featureLevels } from '../../common/feature-levels.ts';
import type { MachineModel } from './model.ts';
import type { ModelDraft } from './model-draft.ts';
import { ModelAborted } from './model-draft.ts';

type BatchData = {
  readonly batchId: string;
  readonly first: number;
  readonly last: number;
  readonly term: number;
  readonly index: number;
};
type JournalData = {
  /** The entries before this one have been trimmed. */
  readonly firstSeq: number;
  readonly lastSeq: number;
  /**
   * Journal batches by ID. All versions of the state share this map, so readers must ignore batches
   * beyond `lastSeq`.
   */
  readonly batches: Map<string, BatchData>;
  /** The batches appended by the current transaction. */
  readonly appendedBatches: readonly {
    readonly batch: BatchData;
    readonly objects: readonly string[];
  }[];
};

const appendsPerTrim = 20;

export const getJournalData = (draft: ModelDraft): JournalData => draft.get('journal');

function findBatch(draft: ModelDraft, batchId: string): Omit<BatchData, 'batchId'> | undefined {
  const { batches, lastSeq } = getJournalData(draft);
  const { batchId: _, ...range } = batches.get(batchId) ?? { ...emptyRange, batchId };
  return range.last > lastSeq || range.last === 0 ? undefined : range;
}
const emptyRange = { first: 0, last: 0, term: 0, index: 0 };

/** The reference model of the journal. Batches are contiguous and follow log order. */
export const journalModel: MachineModel<'journal'> = {
  name: 'journal',
  create: (): JournalData => ({ firstSeq: 1, lastSeq: 0, batches: new Map(), appendedBatches: [] }),
  operations: {
    'journal.append': (draft, { batchId, data }) => {
      const { lastSeq, appendedBatches } = getJournalData(draft);
      const objects = splitJsonArray(data).map(object => Buffer.from(object).toString());
      const range = { batchId, first: lastSeq + 1, last: lastSeq + objects.length };
      const { term, index } = draft.at;
      draft.change<JournalData>('journal', {
        lastSeq: range.last,
        appendedBatches: [...appendedBatches, { batch: { ...range, term, index }, objects }],
      });
      return range;
    },
    'journal.trim': (draft, { before }) => {
      const { firstSeq, lastSeq } = getJournalData(draft);
      if (before > lastSeq + 1) throw new ModelAborted(`futureEntry ${lastSeq + 1}`);
      if (before <= firstSeq) return { trimmedCount: 0, firstKept: firstSeq, lastSeq };
      draft.change<JournalData>('journal', { firstSeq: before });
      return { trimmedCount: before - firstSeq, firstKept: before, lastSeq };
    },
  },
  conditions: {},
  queries: {
    'journal.batch': (draft, { batchId }: { readonly batchId: string }) => ({
      found: findBatch(draft, batchId),
      rememberedCount: 100_000,
    }),
  },
  due: () => undefined,
  leaseEnded: () => undefined,
  passed: draft => {
    const { batches, appendedBatches } = getJournalData(draft);
    for (const { batch } of appendedBatches) batches.set(batch.batchId, batch);
    draft.change<JournalData>('journal', { appendedBatches: [] });
  },
  operation: (random, { value, draft, level = 0 }) => {
    const nonce = random.below(1e6);
    if (level >= featureLevels.journalTrim && nonce % appendsPerTrim === 0) {
      // Include trims of every entry, and of one that does not exist yet.
      const before = Math.max(1, getJournalData(draft).lastSeq + 2 - random.below(12));
      return { op: 'journal.trim', before };
    }
    const batchId = `${value}.${nonce}`;
    const count = 1 + random.below(2);
    const objects = Array.from({ length: count }, (_, index) => `"${batchId}.${index}"`);
    return { op: 'journal.append', batchId, count, data: Buffer.from(`[${objects.join()}]`) };
  },
  condition: () => undefined,
  question: (random, { draft }) => {
    const ids = [...getJournalData(draft).batches.keys()];
    const batchId = ids[random.below(ids.length + 1)] ?? 'nobody’s';
    return { name: 'journal.batch', query: { batchId } };
  },
};
