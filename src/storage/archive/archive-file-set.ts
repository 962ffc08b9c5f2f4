import type { ArchivedBatch } from '../../formats/journal-batch.ts';
import type { FileSystem } from '../fs/file-system.ts';
import { CorruptFileError } from '../fs/frames.ts';
import {
  type ArchiveFile,
  listArchiveFiles,
  parseRange,
  readArchiveFile,
  type ScanOptions,
  withoutReplacedFiles,
} from './archive-file.ts';
import type { ArchiveOptions } from './archive-options.ts';
import { ArchiveIndex } from './index/archive-index.ts';
import type { IndexedFiles } from './index/run-store.ts';

type FileSetOptions = ArchiveOptions &
  Pick<IndexedFiles, 'takeIndex' | 'onDamagedRun'> & {
    /** A committed state hides the entries before this one. */
    readonly committedBefore: number;
  };

/** Keeps an archive's files and their index in step. `JournalArchive` decides which files may go. */
export class ArchiveFileSet {
  readonly index: ArchiveIndex;
  readonly #fileSystem: FileSystem;
  readonly #directory: string;
  readonly #committedBefore: number;
  #readable: readonly ArchiveFile[];
  readonly #corruptPaths = new Set<string>();
  /** Files that another one covers, because a crash has interrupted a rewrite or a repair. */
  readonly #duplicates: ArchiveFile[];

  constructor(fileSystem: FileSystem, directory: string, options: FileSetOptions) {
    this.#fileSystem = fileSystem;
    this.#directory = directory;
    this.#committedBefore = options.committedBefore;
    const found = listArchiveFiles(fileSystem, directory);
    this.#readable = withoutReplacedFiles(found, options.committedBefore);
    const kept = new Set(this.#readable);
    this.#duplicates = found.filter(file => !kept.has(file));
    const files: IndexedFiles = {
      ...options,
      scan: (file, onBatch) => this.read(file, fileSystem, { onBatch }),
      list: () => this.#readable,
    };
    this.index = new ArchiveIndex(fileSystem, directory, files, options);
  }

  /** The files not known to be corrupt, in sequence order. */
  get readable(): readonly ArchiveFile[] {
    return this.#readable;
  }

  get corruptPaths(): readonly string[] {
    return [...this.#corruptPaths];
  }

  /** Yields a file's batches. A corrupt or missing file is recorded, and the read throws. */
  async *read(
    file: ArchiveFile,
    fileSystem: Pick<FileSystem, 'openToRead'> = this.#fileSystem,
    options?: ScanOptions,
  ): AsyncGenerator<ArchivedBatch> {
    try {
      yield* readArchiveFile(fileSystem, file, options);
    } catch (error) {
      const { code } = error as NodeJS.ErrnoException;
      if (!(error instanceof CorruptFileError) && code !== 'ENOENT') throw error;
      // Retention dropped the file during the read, which is not corruption.
      if (!this.#readable.includes(file)) throw error;
      this.#corruptPaths.add(file.path);
      this.#unlist(file);
      throw new CorruptFileError((error as Error).message);
    }
  }

  /** Reads a whole file, and returns the reason if it is corrupt. */
  async verify(
    file: ArchiveFile,
    fileSystem?: Pick<FileSystem, 'openToRead'>,
  ): Promise<string | undefined> {
    try {
      for await (const _ of this.read(file, fileSystem, { onlyVerifies: true }));
    } catch (error) {
      if (error instanceof CorruptFileError) return error.message;
      // Retention has deleted the file meanwhile.
      if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error;
    }
    return undefined;
  }

  add(file: ArchiveFile, options?: { readonly isRewritten: boolean }): void {
    this.#readable = [...this.#readable, file].sort((a, b) => a.firstSeq - b.firstSeq);
    this.index.add(file, options);
  }

  /** Adds a file from a peer, and deletes the corrupt files that end within it. */
  async addRestored(file: ArchiveFile): Promise<void> {
    this.add(file);
    for (const path of this.#corruptPaths) {
      const { lastSeq } = parseRange(path);
      if (lastSeq < file.firstSeq || lastSeq > file.lastSeq) continue;
      this.#corruptPaths.delete(path);
      if (path !== file.path) await this.#remove(path);
    }
  }

  async replace(originals: readonly ArchiveFile[], copy: ArchiveFile): Promise<void> {
    for (const original of originals) this.#unlist(original);
    this.add(copy, { isRewritten: true });
    for (const { path } of originals) await this.#remove(path);
    await this.#fileSystem.inBackground.syncDirectory(this.#directory);
  }

  /** Deletes the duplicates. After a repair, a duplicate can be the intact one of two files. */
  async resolveDuplicates(): Promise<void> {
    for (let file = this.#duplicates[0]; file !== undefined; file = this.#duplicates[0]) {
      if (file.lastSeq < this.#committedBefore || (await this.#hasIntactFileIn(file)))
        await this.#remove(file.path);
      else await this.addRestored(file);
      this.#duplicates.shift();
    }
  }

  /** Removes files oldest first, so that a crash leaves no gap. */
  async removeBefore(firstSeq: number): Promise<void> {
    for (const path of this.#corruptPaths) {
      if (parseRange(path).lastSeq >= firstSeq) continue;
      this.#corruptPaths.delete(path);
      await this.#remove(path);
    }
    for (let oldest = this.#readable[0]; oldest !== undefined; oldest = this.#readable[0]) {
      if (oldest.lastSeq >= firstSeq) return;
      this.#unlist(oldest);
      await this.#remove(oldest.path);
      await this.#fileSystem.inBackground.syncDirectory(this.#directory);
    }
  }

  /** Reads the files that overlap a range, and tells whether any of them is intact. */
  async #hasIntactFileIn({ firstSeq, lastSeq }: ArchiveFile): Promise<boolean> {
    const overlaps = (file: ArchiveFile): boolean =>
      file.firstSeq <= lastSeq && file.lastSeq >= firstSeq;
    for (const file of this.#readable.filter(overlaps)) await this.verify(file);
    return this.#readable.some(overlaps);
  }

  #unlist(file: ArchiveFile): void {
    this.#readable = this.#readable.filter(other => other !== file);
    this.index.forget(file);
  }

  async #remove(path: string): Promise<void> {
    await this.index.remove(path);
    await this.#fileSystem.inBackground.remove(path);
  }
}
