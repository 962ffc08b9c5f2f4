import { splitJsonArray } from '../../common/codec/split-json-array.ts';
import { isHole } from '../../formats/journal-batch.ts';
import { assertInvariant } from '../core/failure.ts';

/** What each write appends. No two writes append the same, also in different clusters. */
export type EntryData = { readonly id: string; readonly generation: number };

export type CopiedEntry = {
  readonly seq: number;
  readonly stream?: string | undefined;
  readonly data: EntryData;
};

type StoredEntry = Omit<CopiedEntry, 'data'> & { readonly data: Uint8Array };
type StoredBatch = Omit<StoredEntry, 'seq'> & { readonly firstSeq: number };

export const decodeEntries = (entries: readonly StoredEntry[]): CopiedEntry[] =>
  entries
    .filter(entry => !isHole(entry))
    .map(({ seq, stream, data }) => ({
      seq,
      stream,
      data: JSON.parse(Buffer.from(data).toString()),
    }));

export const decodeBatches = (batches: readonly StoredBatch[]): CopiedEntry[] =>
  decodeEntries(
    batches
      .filter(batch => !isHole(batch))
      .flatMap(({ firstSeq, stream, data }) =>
        splitJsonArray(data).map((data, at) => ({ seq: firstSeq + at, stream, data })),
      ),
  );

export const isSameEntry = (a: CopiedEntry, b: CopiedEntry | undefined): boolean =>
  a.seq === b?.seq && a.data.id === b.data.id;

/** Counts the entries at the start of a copy that are also the start of a journal. */
export function countShared(copy: readonly CopiedEntry[], journal: readonly CopiedEntry[]): number {
  const offset = copy.findIndex((entry, at) => !isSameEntry(entry, journal[at]));
  return offset < 0 ? copy.length : offset;
}

/** What one cluster's journal must hold: its backup's entries, and then only its own. */
export class JournalModel {
  readonly acknowledged: CopiedEntry[] = [];
  restored: readonly CopiedEntry[] = [];

  check(
    generation: number,
    journal: readonly CopiedEntry[],
    acknowledged: readonly CopiedEntry[],
  ): void {
    const { restored } = this;
    assertInvariant(
      countShared(restored, journal) === restored.length,
      `cluster ${generation} does not begin with the entries of its backup`,
    );
    const own = new Map(journal.slice(restored.length).map(entry => [entry.seq, entry]));
    const wrong =
      [...own.values()].find(({ data }) => data.generation !== generation) ??
      acknowledged.find(entry => !isSameEntry(entry, own.get(entry.seq)));
    assertInvariant(wrong === undefined, `cluster ${generation} has a wrong entry ${wrong?.seq}`);
  }
}
