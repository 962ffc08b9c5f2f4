import { assert } from '../../common/assert.ts';
import {
  findGaps,
  overlaps,
  type SeqRange,
  type SeqRanges,
  subtractRanges,
} from '../../common/seq-range.ts';
import type { ArchivedBatch } from '../../formats/journal-batch.ts';
import type { FileSystem } from '../fs/file-system.ts';
import { CorruptFileError } from '../fs/frames.ts';
import {
  type ArchiveFile,
  createDamageError,
  listArchiveFiles,
  withoutReplacedFiles,
} from './archive-file.ts';
import type { ArchiveOptions } from './archive-options.ts';
import type { WrittenFile } from './archive-writer.ts';
import { ArchiveIndex } from './index/archive-index.ts';
import type { IndexedFiles } from './index/run-store.ts';
import {
  type ArchiveFrame,
  type DecodedFrame,
  decodeFrames,
  type ReadableFiles,
  readFrames,
  salvageFrames,
} from './read-frames.ts';

type FileSetOptions = ArchiveOptions &
  Pick<IndexedFiles, 'takeIndex' | 'onDamagedRun'> & {
    /** A committed state hides the entries before this one. */
    readonly committedBefore: number;
  };

/** The result of a file's last check. Damage outside the frames leaves no entry missing. */
type Damage = { readonly reason: string; readonly missing: readonly SeqRange[] };

const isAbsent = (error: unknown): boolean => (error as NodeJS.ErrnoException).code === 'ENOENT';

/**
 * Keeps an archive's files, their damage and their index in step. `JournalArchive` decides which
 * files may go.
 */
export class ArchiveFileSet {
  readonly index: ArchiveIndex;
  readonly #fileSystem: FileSystem;
  readonly #directory: string;
  readonly #options: ArchiveOptions;
  #listed: readonly ArchiveFile[];
  #spares: readonly ArchiveFile[];
  readonly #damage = new Map<ArchiveFile, Damage>();
  /** The entries without which this process has written a copy. */
  readonly #leftOut = new WeakMap<ArchiveFile, SeqRanges>();
  readonly #checks = new Map<ArchiveFile, Promise<string | undefined>>();

  constructor(fileSystem: FileSystem, directory: string, options: FileSetOptions) {
    this.#fileSystem = fileSystem;
    this.#directory = directory;
    this.#options = options;
    const found = listArchiveFiles(fileSystem, directory);
    this.#listed = withoutReplacedFiles(found, options.committedBefore);
    const kept = new Set(this.#listed);
    this.#spares = found.filter(file => !kept.has(file));
    const files: IndexedFiles = {
      ...options,
      list: () => this.#listed,
      scan: file => this.scan(file),
      verify: file => this.#checks.getOrInsertComputed(file, () => this.#verifyOnce(file)),
      findDamage: file => this.findDamage(file),
    };
    this.index = new ArchiveIndex(fileSystem, directory, files, options);
  }

  /** The files that serve reads, damaged or not, in sequence order. */
  get listed(): readonly ArchiveFile[] {
    return this.#listed;
  }

  get damaged(): readonly ArchiveFile[] {
    return [...this.#damage.keys()];
  }

  /** Files that a listed one has replaced. They stay while it lacks any of their entries. */
  get spares(): readonly ArchiveFile[] {
    return this.#spares;
  }

  /** Returns the ranges that a damaged file lacks, or undefined if it is not known to be damaged. */
  findDamage(file: ArchiveFile): readonly SeqRange[] | undefined {
    return this.#damage.get(file)?.missing;
  }

  /** Lists the ranges that are not known to be damaged. Each lies within one file. */
  listReadable(): readonly SeqRange[] {
    if (this.#damage.size === 0) return this.#listed;
    return this.#listed.flatMap(file => findGaps(file, this.findDamage(file) ?? []));
  }

  /** Yields every intact frame of a file, and records what the file lacks. */
  async *scan(
    file: ArchiveFile,
    fileSystem: ReadableFiles = this.#fileSystem,
  ): AsyncGenerator<readonly DecodedFrame[]> {
    let lastSeq = 0;
    try {
      for await (const frames of readFrames(fileSystem, file)) {
        for await (const step of this.#decode(file, frames)) {
          yield step;
          lastSeq = step.at(-1)?.lastSeq ?? lastSeq;
        }
      }
      this.#record(file, undefined);
    } catch (error) {
      if (!(error instanceof CorruptFileError) && !isAbsent(error)) throw error;
      const frames = await this.#salvage(file, fileSystem);
      // Retention or a repair has removed the file during the read, which is not corruption.
      if (!this.#listed.includes(file)) throw error;
      this.#record(file, { reason: (error as Error).message, missing: findGaps(file, frames) });
      const rest = frames.filter(frame => frame.firstSeq > lastSeq);
      yield* this.#decode(file, rest);
    }
  }

  /** Yields a file's batches from the frame with entry `fromSeq` on. Throws at a damaged range. */
  async *read(file: ArchiveFile, fromSeq = file.firstSeq): AsyncGenerator<ArchivedBatch> {
    let nextSeq = fromSeq;
    for await (const frames of this.scan(file)) {
      for (const frame of frames.filter(({ lastSeq }) => lastSeq >= fromSeq)) {
        if (frame.firstSeq > nextSeq) throw createDamageError(file, nextSeq);
        for (const batch of frame.batches) yield batch;
        nextSeq = frame.lastSeq + 1;
      }
    }
    if (nextSeq <= file.lastSeq) throw createDamageError(file, nextSeq);
  }

  /** Returns the intact batches of a spare file whose frames overlap any of the ranges. */
  async readSpare(file: ArchiveFile, ranges: readonly SeqRange[]): Promise<ArchivedBatch[]> {
    const frames = await this.#salvage(file, this.#fileSystem);
    const wanted = frames.filter(frame => ranges.some(range => overlaps(range, frame)));
    const steps = await Array.fromAsync(this.#decode(file, wanted));
    return steps.flat().flatMap(({ batches }) => batches);
  }

  /** Reads a whole file, and returns the reason if it is damaged. */
  async verify(file: ArchiveFile, fileSystem?: ReadableFiles): Promise<string | undefined> {
    try {
      for await (const _ of this.scan(file, fileSystem))
        await this.#options.timers.yieldToEventLoop();
    } catch (error) {
      if (!(error instanceof CorruptFileError) && !isAbsent(error)) throw error;
    }
    return this.#damage.get(file)?.reason;
  }

  add(file: ArchiveFile, options?: { readonly isRewritten: boolean }): void {
    this.#listed = [...this.#listed, file].sort((a, b) => a.firstSeq - b.firstSeq);
    assert(
      this.#listed.every(({ lastSeq }, at, files) => lastSeq > (files[at - 1]?.lastSeq ?? 0)),
      'each archive file must end after the one before it',
    );
    // The new file may have taken the name of a spare.
    this.#spares = this.#spares.filter(({ path }) => path !== file.path);
    this.index.add(file, options);
  }

  async replace(originals: readonly ArchiveFile[], copy: WrittenFile): Promise<void> {
    assert(
      copy.missing.length === 0 && copy.lastSeq === originals.at(-1)?.lastSeq,
      'a file must be deleted only for a whole copy',
    );
    for (const original of originals) this.#unlist(original);
    this.add(copy, { isRewritten: true });
    for (const { path } of originals) await this.#remove(path);
    await this.#fileSystem.inBackground.syncDirectory(this.#directory);
  }

  /** Lists a copy that still lacks entries. An original with those stays, as read errors may pass. */
  async replacePartly(original: ArchiveFile, copy: ArchiveFile, missing: SeqRanges): Promise<void> {
    this.#unlist(original);
    this.add(copy, { isRewritten: true });
    this.#spares = [...this.#spares, original];
    this.#damage.set(copy, { reason: `${copy.path} lacks journal entries`, missing });
    this.#leftOut.set(copy, missing);
    if (subtractRanges(missing, this.#leftOut.get(original) ?? []).length === 0)
      await this.#removeSpare(original);
  }

  /** Deletes the spares whose entries from `firstSeq` on are all intact in the listed files. */
  async removeSpares(firstSeq: number): Promise<void> {
    for (const spare of this.#spares) {
      const range = { firstSeq: Math.max(firstSeq, spare.firstSeq), lastSeq: spare.lastSeq };
      if (!this.#isReadable(range)) continue;
      // After a start, the damage of the listed files is unknown.
      for (const file of this.#listed.filter(file => overlaps(range, file)))
        await this.verify(file);
      if (this.#isReadable(range)) await this.#removeSpare(spare);
    }
  }

  /** Removes files oldest first, so that a crash leaves no gap. */
  async removeBefore(firstSeq: number): Promise<void> {
    for (const spare of this.#spares) if (spare.lastSeq < firstSeq) await this.#removeSpare(spare);
    for (let oldest = this.#listed[0]; oldest !== undefined; oldest = this.#listed[0]) {
      if (oldest.lastSeq >= firstSeq) return;
      this.#unlist(oldest);
      await this.#remove(oldest.path);
      await this.#fileSystem.inBackground.syncDirectory(this.#directory);
    }
  }

  #isReadable(range: SeqRange): boolean {
    return findGaps(range, this.listReadable()).length === 0;
  }

  /** Concurrent reads that meet the same damage share one check. */
  #verifyOnce(file: ArchiveFile): Promise<string | undefined> {
    return this.verify(file).finally(() => this.#checks.delete(file));
  }

  #decode(file: ArchiveFile, frames: readonly ArchiveFrame[]) {
    return decodeFrames(file, frames, this.#options.compression);
  }

  #salvage(file: ArchiveFile, fileSystem: ReadableFiles): Promise<ArchiveFrame[]> {
    return salvageFrames(fileSystem, file, this.#options).catch((error: unknown) =>
      isAbsent(error) ? [] : Promise.reject(error),
    );
  }

  #record(file: ArchiveFile, damage: Damage | undefined): void {
    const before = this.findDamage(file);
    if (damage === undefined) this.#damage.delete(file);
    else this.#damage.set(file, damage);
    if (before !== undefined && JSON.stringify(before) !== JSON.stringify(damage?.missing))
      this.index.reopen(file);
  }

  #unlist(file: ArchiveFile): void {
    this.#listed = this.#listed.filter(other => other !== file);
    this.#damage.delete(file);
    this.index.forget(file);
  }

  async #removeSpare(spare: ArchiveFile): Promise<void> {
    await this.#remove(spare.path);
    await this.#fileSystem.inBackground.syncDirectory(this.#directory);
    this.#spares = this.#spares.filter(other => other !== spare);
  }

  async #remove(path: string): Promise<void> {
    await this.index.remove(path);
    await this.#fileSystem.inBackground.remove(path);
  }
}
