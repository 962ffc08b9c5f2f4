import { join } from 'node:path';
import type { SeqRange } from '../../common/seq-range.ts';
import type { ArchivedBatch } from '../../formats/journal-batch.ts';
import type { FileSystem, LogFile } from '../fs/file-system.ts';
import { type ArchiveFile, toFileName } from './archive-file.ts';
import type { ArchiveOptions } from './archive-options.ts';
import { BrokenTransfer } from './broken-transfer.ts';
import { FileEncoder } from './file-encoder.ts';
import type { IndexBuilder } from './index/builder.ts';
import { verifyWritten } from './read-frames.ts';

export const temporaryName = 'entries.new';

/** An archive file that is being written under its temporary name. */
type PendingFile = {
  readonly path: string;
  readonly file: LogFile;
  readonly firstSeq: number;
  readonly encoder: FileEncoder;
  lastBatch: ArchivedBatch;
};

type FileName = Pick<ArchiveFile, 'throughIndex' | 'firstSeq' | 'lastSeq' | 'wallMs'>;

type WriterOptions = ArchiveOptions & { readonly onCompressionFailed: (error: Error) => void };

export type WriteOptions = {
  /** Writes one file with this name. By default, a full file ends, and so does one before a gap. */
  readonly name?: FileName;
  /** The log index in the last file's name. Default: that of its last batch. */
  readonly throughIndex?: number;
  /** Whether entries may be missing between the batches, or from the range of `name`. */
  readonly mayHaveGaps?: boolean | undefined;
};

export type WrittenFile = ArchiveFile & { readonly missing: readonly SeqRange[] };

/** Writes archive files, one at a time. A file gets its final name once it is durable and verified. */
export class ArchiveWriter {
  /** Whether new files may have blocks. */
  compresses = false;
  readonly #fileSystem: FileSystem;
  readonly #directory: string;
  readonly #options: WriterOptions;
  #pendingFile: PendingFile | undefined;
  #finished: { readonly path: string; readonly index: IndexBuilder } | undefined;

  constructor(fileSystem: FileSystem, directory: string, options: WriterOptions) {
    this.#fileSystem = fileSystem;
    this.#directory = directory;
    this.#options = options;
  }

  /**
   * Writes ascending batches, and yields each file once it is durable. It finishes the last file
   * before it passes on a BrokenTransfer. After any failure, call `abort`.
   */
  async *write(
    batches: AsyncIterable<ArchivedBatch>,
    options: WriteOptions,
  ): AsyncGenerator<WrittenFile> {
    try {
      yield* this.#write(batches, options);
    } catch (error) {
      if (!(error instanceof BrokenTransfer)) throw error;
      if (this.#pendingFile !== undefined) yield await this.#finish(this.#pendingFile);
      throw error.cause;
    }
  }

  async *#write(
    batches: AsyncIterable<ArchivedBatch>,
    { name, throughIndex, mayHaveGaps = false }: WriteOptions,
  ): AsyncGenerator<WrittenFile> {
    let pendingFile: PendingFile | undefined;
    let nextSeq = name?.firstSeq;
    for await (const batch of batches) {
      requireNext(batch, nextSeq, mayHaveGaps);
      nextSeq = batch.firstSeq + batch.count;
      if (pendingFile && !name && this.#endsBefore(pendingFile, batch)) {
        yield await this.#finish(pendingFile);
        pendingFile = undefined;
      }
      pendingFile ??= await this.#begin(batch);
      const { encoder } = pendingFile;
      if (encoder.isDueBefore(batch)) await encoder.encode();
      encoder.add(batch);
      pendingFile.lastBatch = batch;
    }
    if (name !== undefined && !mayHaveGaps && nextSeq !== name.lastSeq + 1)
      throw new Error(`journal entries ${name.firstSeq} to ${name.lastSeq} are incomplete`);
    if (pendingFile !== undefined) yield await this.#finish(pendingFile, name ?? { throughIndex });
  }

  /** Returns the index of the file that was finished last, once. It saves reading that file again. */
  takeIndex({ path }: ArchiveFile): IndexBuilder | undefined {
    if (this.#finished?.path !== path) return undefined;
    const { index } = this.#finished;
    this.#finished = undefined;
    return index;
  }

  /** Closes and deletes the temporary file after a failed write or an interrupted source. */
  async abort(): Promise<void> {
    const pendingFile = this.#pendingFile;
    if (pendingFile === undefined) return;
    this.#pendingFile = undefined;
    await pendingFile.file.close();
    await this.#fileSystem.inBackground.remove(pendingFile.path);
  }

  /** A full file ends only between log entries, because its name promises all batches up to its log index. */
  #endsBefore({ encoder, lastBatch }: PendingFile, batch: ArchivedBatch): boolean {
    if (batch.firstSeq > lastBatch.firstSeq + lastBatch.count) return true;
    return encoder.plainBytes > this.#options.fileMaxBytes && batch.index > lastBatch.index;
  }

  async #begin(firstBatch: ArchivedBatch): Promise<PendingFile> {
    const path = join(this.#directory, temporaryName);
    this.#fileSystem.remove(path);
    const file = await this.#fileSystem.openLogFile(path);
    const encoder = new FileEncoder(file, this.compresses ? this.#options.compression : undefined);
    const { firstSeq } = firstBatch;
    this.#pendingFile = { path, file, firstSeq, encoder, lastBatch: firstBatch };
    return this.#pendingFile;
  }

  async #finish(
    pendingFile: PendingFile,
    name: { readonly [Part in keyof FileName]?: number | undefined } = {},
  ): Promise<WrittenFile> {
    const { file, encoder, lastBatch } = pendingFile;
    const end = await encoder.finish();
    await file.datasync();
    await file.close();
    await verifyWritten(this.#fileSystem, pendingFile.path, end);
    if (encoder.compressionFailure) this.#options.onCompressionFailed(encoder.compressionFailure);
    const sizeBytes = end.offset;
    const { throughIndex = lastBatch.index, wallMs = lastBatch.wallMs } = name;
    const { firstSeq = pendingFile.firstSeq } = name;
    const { lastSeq = lastBatch.firstSeq + lastBatch.count - 1 } = name;
    const { plainBytes, index } = encoder;
    const finished = { throughIndex, firstSeq, lastSeq, wallMs, sizeBytes, plainBytes };
    const path = join(this.#directory, toFileName(finished));
    await this.#fileSystem.inBackground.rename(pendingFile.path, path);
    this.#pendingFile = undefined;
    await this.#fileSystem.inBackground.syncDirectory(this.#directory);
    this.#finished = { path, index };
    return { ...finished, path, missing: index.findGaps(finished) };
  }
}

function requireNext(
  { firstSeq }: ArchivedBatch,
  nextSeq: number | undefined,
  mayHaveGaps: boolean,
): void {
  if (nextSeq === undefined || firstSeq === nextSeq || (mayHaveGaps && firstSeq > nextSeq)) return;
  throw new Error(`expected journal entry ${nextSeq}, but found ${firstSeq}`);
}
