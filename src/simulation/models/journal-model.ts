import { splitJsonArray } from '../../common/codec/split-json-array.ts';
import type { MachineModel } from './model.ts';
import type { ModelDraft } from './model-draft.ts';

type BatchData = {
  readonly batchId: string;
  readonly first: number;
  readonly last: number;
  readonly term: number;
  readonly index: number;
};
type JournalData = {
  readonly lastSeq: number;
  /** All batches, including later ones, because all versions of the state share this map. */
  readonly batches: Map<string, BatchData>;
  /** The batches appended by the current transaction. */
  readonly posted: readonly { readonly batch: BatchData; readonly objects: readonly string[] }[];
};

export const journalDataOf = (draft: ModelDraft): JournalData => draft.get('journal');

function batchIn(draft: ModelDraft, batchId: string): Omit<BatchData, 'batchId'> | undefined {
  const { batches, lastSeq } = journalDataOf(draft);
  const { batchId: _, ...place } = batches.get(batchId) ?? { ...nowhere, batchId };
  return place.last > lastSeq || place.last === 0 ? undefined : place;
}
const nowhere = { first: 0, last: 0, term: 0, index: 0 };

/** The reference model of the journal. Batches are contiguous and follow log order. */
export const journalModel: MachineModel<'journal'> = {
  name: 'journal',
  create: (): JournalData => ({ lastSeq: 0, batches: new Map(), posted: [] }),
  operations: {
    'journal.append': (draft, { batchId, data }) => {
      const { lastSeq, posted } = journalDataOf(draft);
      const objects = splitJsonArray(data).map(object => Buffer.from(object).toString());
      const place = { batchId, first: lastSeq + 1, last: lastSeq + objects.length };
      const { term, index } = draft.at;
      draft.change<JournalData>('journal', {
        lastSeq: place.last,
        posted: [...posted, { batch: { ...place, term, index }, objects }],
      });
      return place;
    },
  },
  conditions: {},
  queries: {
    'journal.batch': (draft, { batchId }: { readonly batchId: string }) => ({
      found: batchIn(draft, batchId),
      rememberedCount: 100_000,
    }),
  },
  due: () => undefined,
  leaseEnded: () => undefined,
  passed: draft => {
    const { batches, posted } = journalDataOf(draft);
    for (const { batch } of posted) batches.set(batch.batchId, batch);
    draft.change<JournalData>('journal', { posted: [] });
  },
  operation: (random, { value }) => {
    const batchId = `${value}.${random.below(1e6)}`;
    const count = 1 + random.below(2);
    const objects = Array.from({ length: count }, (_, place) => `"${batchId}.${place}"`);
    return { op: 'journal.append', batchId, count, data: Buffer.from(`[${objects.join()}]`) };
  },
  condition: () => undefined,
  question: (random, { draft }) => {
    const ids = [...journalDataOf(draft).batches.keys()];
    const batchId = ids[random.below(ids.length + 1)] ?? 'nobody’s';
    return { name: 'journal.batch', query: { batchId } };
  },
};
