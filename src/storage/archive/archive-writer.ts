import { join } from 'node:path';
import { mebibyte } from '../../common/types.ts';
import { type ArchivedBatch, encodeBatchHeader } from '../../formats/journal-batch.ts';
import type { FileSystem, LogFile } from '../fs/file-system.ts';
import { FrameWriter } from '../fs/frames.ts';
import { type ArchiveFile, archiveMagic } from './archive-file.ts';
import { BrokenTransfer } from './broken-transfer.ts';
import { IndexBuilder } from './index/builder.ts';

const flushThresholdBytes = mebibyte;
export const temporaryName = 'entries.new';

/** An archive file that is being written under its temporary name. */
type PendingFile = {
  readonly path: string;
  readonly file: LogFile;
  readonly firstSeq: number;
  readonly frames: FrameWriter;
  readonly index: IndexBuilder;
  lastBatch: ArchivedBatch;
};

export type WriteOptions = {
  /** The batches must cover exactly this range. Default: any consecutive entries. */
  readonly range?: { readonly firstSeq: number; readonly lastSeq: number };
  /** Whether a full file may end before entry `seq`. Default: always. */
  readonly canSplitAt?: (seq: number) => boolean;
  /** Parts of the last file's name. They default to those of its last batch. */
  readonly name?: Partial<Pick<ArchiveFile, 'throughIndex' | 'wallMs'>>;
};

/** Writes archive files, one at a time. A file gets its final name once it is durable. */
export class ArchiveWriter {
  readonly #fileSystem: FileSystem;
  readonly #directory: string;
  readonly #fileMaxBytes: number;
  #pendingFile: PendingFile | undefined;
  #finished: { readonly path: string; readonly index: IndexBuilder } | undefined;

  constructor(fileSystem: FileSystem, directory: string, fileMaxBytes: number) {
    this.#fileSystem = fileSystem;
    this.#directory = directory;
    this.#fileMaxBytes = fileMaxBytes;
  }

  /**
   * Writes consecutive batches, and yields each file once it is durable. It finishes the last file
   * before it passes on a BrokenTransfer. After any failure, call `abort`.
   */
  async *write(
    batches: AsyncIterable<ArchivedBatch>,
    options: WriteOptions,
  ): AsyncGenerator<ArchiveFile> {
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
    { range, canSplitAt = () => true, name }: WriteOptions,
  ): AsyncGenerator<ArchiveFile> {
    let pendingFile: PendingFile | undefined;
    let nextSeq = range?.firstSeq;
    for await (const batch of batches) {
      if (batch.firstSeq !== (nextSeq ?? batch.firstSeq))
        throw new Error(`expected journal entry ${nextSeq}, but found ${batch.firstSeq}`);
      nextSeq = batch.firstSeq + batch.count;
      if (pendingFile && this.#isFullBefore(pendingFile, batch) && canSplitAt(batch.firstSeq)) {
        yield await this.#finish(pendingFile);
        pendingFile = undefined;
      }
      pendingFile ??= await this.#begin(batch);
      const { frames, index } = pendingFile;
      frames.add(encodeBatchHeader(batch), batch.data);
      index.add(batch, frames.position);
      pendingFile.lastBatch = batch;
      if (frames.bufferedBytes >= flushThresholdBytes) await frames.flush();
    }
    if (range !== undefined && nextSeq !== range.lastSeq + 1)
      throw new Error(
        `journal entries ${range.firstSeq} to ${range.lastSeq} were not received completely`,
      );
    if (pendingFile !== undefined) yield await this.#finish(pendingFile, name);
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

  /** A file ends only between log entries, because its name promises all batches up to its log index. */
  #isFullBefore({ frames, lastBatch }: PendingFile, batch: ArchivedBatch): boolean {
    return frames.position.offset > this.#fileMaxBytes && batch.index > lastBatch.index;
  }

  async #begin(firstBatch: ArchivedBatch): Promise<PendingFile> {
    const path = join(this.#directory, temporaryName);
    this.#fileSystem.remove(path);
    const file = await this.#fileSystem.openLogFile(path);
    this.#pendingFile = {
      path,
      file,
      firstSeq: firstBatch.firstSeq,
      frames: new FrameWriter(file, archiveMagic),
      index: new IndexBuilder(),
      lastBatch: firstBatch,
    };
    return this.#pendingFile;
  }

  async #finish(pendingFile: PendingFile, name: WriteOptions['name'] = {}): Promise<ArchiveFile> {
    const { file, frames, firstSeq, lastBatch } = pendingFile;
    await frames.flush();
    await file.datasync();
    await file.close();
    const { throughIndex = lastBatch.index, wallMs = lastBatch.wallMs } = name;
    const lastSeq = lastBatch.firstSeq + lastBatch.count - 1;
    const fileName = `entries-${throughIndex}-${firstSeq}-${lastSeq}-${wallMs}.jrn`;
    const path = join(this.#directory, fileName);
    await this.#fileSystem.inBackground.rename(pendingFile.path, path);
    this.#pendingFile = undefined;
    await this.#fileSystem.inBackground.syncDirectory(this.#directory);
    this.#finished = { path, index: pendingFile.index };
    const { sizeBytes } = frames;
    return { path, throughIndex, firstSeq, lastSeq, wallMs, sizeBytes };
  }
}
