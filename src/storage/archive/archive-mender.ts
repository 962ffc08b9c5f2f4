import { findGaps, overlaps, type SeqRange } from '../../common/seq-range.ts';
import {
  type ArchivedBatch,
  type BatchTransform,
  clipBatches,
  isHole,
  measureFrame,
  sliceBatch,
} from '../../formats/journal-batch.ts';
import { type ArchiveFile, findFileFrom } from './archive-file.ts';
import type { ArchiveFileSet } from './archive-file-set.ts';
import type { ArchiveWriter } from './archive-writer.ts';

/** One recheck reads at most this many files. Later ones take the others in turn. */
const recheckedFilesMax = 16;

export type MenderOptions = {
  readonly fileSet: ArchiveFileSet;
  readonly writer: ArchiveWriter;
  /** Runs a task when no other one writes to the archive. */
  readonly enqueue: (run: () => Promise<void>) => Promise<void>;
  /** Throws ENOSPC if the archive must not grow by this much. */
  readonly requireRoom: (bytes: number) => void;
  /** Returns the entries that the files may hold. */
  readonly getBounds: () => SeqRange & { readonly throughIndex: number };
};

/** Puts the entries that an archive lacks back into its files. */
export class ArchiveMender {
  readonly #options: MenderOptions;
  /** The files that the running round of rechecks has yet to read. */
  #unchecked: ArchiveFile[] = [];

  constructor(options: MenderOptions) {
    this.#options = options;
  }

  /**
   * Stores those parts of ascending batches that the archive lacks, and returns whether there were
   * any. It writes one file at a time, so that a long repair lets other writes pass. `prepare` sees
   * the parts when it is their turn.
   */
  async fill(
    batches: readonly ArchivedBatch[],
    prepare: BatchTransform = parts => parts,
  ): Promise<boolean> {
    let [fromSeq, hasStored] = [1, false];
    while (Number.isFinite(fromSeq)) {
      await this.#options.enqueue(async () => {
        // Retention or another repair may have run since the caller saw the gap.
        const parts = clipBatches(batches, this.#findMissing(fromSeq));
        hasStored ||= parts.length > 0;
        fromSeq = (await this.#fillFirstFile(parts, prepare)) + 1;
      });
    }
    return hasStored;
  }

  /** Reads damaged files again, because a read error may pass. Rewrites those that lack no entry. */
  async recheck(prepare: BatchTransform): Promise<void> {
    const { fileSet, enqueue } = this.#options;
    if (this.#unchecked.length === 0) this.#unchecked = [...fileSet.spares, ...fileSet.damaged];
    for (const file of this.#unchecked.splice(0, recheckedFilesMax)) {
      if (fileSet.spares.includes(file))
        await this.fill(await fileSet.readSpare(file, this.#findMissing()), prepare);
      else if ((await fileSet.verify(file)) !== undefined)
        await enqueue(() => this.#rewriteIfWhole(file));
    }
  }

  /** Yields what the spare files hold of a range, in order. */
  async *readSpares(range: SeqRange): AsyncGenerator<ArchivedBatch> {
    const { fileSet } = this.#options;
    const parts: ArchivedBatch[][] = [];
    for (const spare of fileSet.spares.filter(file => overlaps(file, range)))
      parts.push(clipBatches(await fileSet.readSpare(spare, [range]), [range]));
    const batches = parts.flat().sort((a, b) => a.firstSeq - b.firstSeq);
    yield* withoutOverlaps(toAsync(batches), range.firstSeq);
  }

  #findMissing(fromSeq = 1): SeqRange[] {
    const { firstSeq, lastSeq } = this.#options.getBounds();
    const bounds = { firstSeq: Math.max(fromSeq, firstSeq), lastSeq };
    return findGaps(bounds, this.#options.fileSet.listReadable());
  }

  /** Stores the parts that belong into one damaged file, or between two files. Returns where that ends. */
  async #fillFirstFile(parts: readonly ArchivedBatch[], prepare: BatchTransform): Promise<number> {
    const { fileSet, writer, requireRoom, getBounds } = this.#options;
    const firstSeq = parts[0]?.firstSeq;
    if (firstSeq === undefined) return Number.POSITIVE_INFINITY;
    const next = findFileFrom(fileSet.listed, firstSeq);
    const damaged = next !== undefined && next.firstSeq <= firstSeq ? next : undefined;
    const lastSeq = damaged?.lastSeq ?? (next?.firstSeq ?? Number.POSITIVE_INFINITY) - 1;
    const { throughIndex } = next ?? getBounds();
    const prepared = prepare(toAsync(clipBatches(parts, [{ firstSeq, lastSeq }])));
    // A part of a longer hole has the log index of that hole's end, which a file must not promise.
    const supplied = await Array.fromAsync(prepared, batch =>
      isHole(batch) ? { ...batch, index: Math.min(batch.index, throughIndex) } : batch,
    );
    requireRoom(supplied.reduce((sum, batch) => sum + measureFrame(batch), 0));
    if (damaged !== undefined) await this.#rewrite(damaged, supplied);
    else
      for await (const file of writer.write(toAsync(supplied), { mayHaveGaps: true }))
        fileSet.add(file);
    return lastSeq;
  }

  async #rewriteIfWhole(file: ArchiveFile): Promise<void> {
    const isDamaged = this.#options.fileSet.findDamage(file) !== undefined;
    if (isDamaged && !this.#findMissing().some(gap => overlaps(gap, file)))
      await this.#rewrite(file, []);
  }

  /** Replaces a damaged file by a copy with its intact frames and the supplied batches. */
  async #rewrite(file: ArchiveFile, supplied: ArchivedBatch[]): Promise<void> {
    const { fileSet, writer, getBounds } = this.#options;
    const firstSeq = Math.max(file.firstSeq, getBounds().firstSeq);
    const name = { ...file, firstSeq, wallMs: file.wallMs + 1 };
    // A frame that failed its last check can pass this one, and then has supplied entries too.
    const batches = withoutOverlaps(this.#merge(file, supplied), firstSeq);
    for await (const copy of writer.write(batches, { name, mayHaveGaps: true })) {
      if (copy.missing.length === 0) await fileSet.replace([file], copy);
      else await fileSet.replacePartly(file, copy, copy.missing);
    }
  }

  async *#merge(file: ArchiveFile, supplied: ArchivedBatch[]): AsyncGenerator<ArchivedBatch> {
    let next = 0;
    for await (const frames of this.#options.fileSet.scan(file)) {
      for (const frame of frames) {
        for (; (supplied[next]?.firstSeq ?? Infinity) < frame.firstSeq; next += 1)
          yield supplied[next] as ArchivedBatch;
        yield* frame.batches;
      }
    }
    yield* supplied.slice(next);
  }
}

/** Yields each entry from `firstSeq` on once. */
async function* withoutOverlaps(
  batches: AsyncIterable<ArchivedBatch>,
  firstSeq: number,
): AsyncGenerator<ArchivedBatch> {
  let nextSeq = firstSeq;
  for await (const batch of batches) {
    if (batch.firstSeq + batch.count <= nextSeq) continue;
    yield sliceBatch(batch, nextSeq);
    nextSeq = batch.firstSeq + batch.count;
  }
}

async function* toAsync<Item>(items: readonly Item[]): AsyncGenerator<Item> {
  yield* items;
}
