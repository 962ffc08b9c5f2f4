import { join } from 'node:path';
import { mebibyte } from '../../common/types.ts';
import { type ArchivedBatch, encodeBatchHeader } from '../../formats/journal-batch.ts';
import type { FileSystem, LogFile } from '../fs/file-system.ts';
import { FrameWriter } from '../fs/frames.ts';
import { type ArchiveFile, archiveMagic } from './archive-file.ts';
import { IndexBuilder } from './index/builder.ts';

const flushThresholdBytes = mebibyte;
export const temporaryName = 'entries.new';

/** An archive file that is being written under its temporary name. */
export type PendingFile = {
  readonly path: string;
  readonly file: LogFile;
  readonly firstSeq: number;
  readonly frames: FrameWriter;
  readonly index: IndexBuilder;
};

/** Writes archive files, one at a time. A file gets its final name once it is durable. */
export class ArchiveWriter {
  readonly #fileSystem: FileSystem;
  readonly #directory: string;
  #pendingFile: PendingFile | undefined;
  #finished: { readonly path: string; readonly index: IndexBuilder } | undefined;

  constructor(fileSystem: FileSystem, directory: string) {
    this.#fileSystem = fileSystem;
    this.#directory = directory;
  }

  async begin(firstSeq: number): Promise<PendingFile> {
    const path = join(this.#directory, temporaryName);
    this.#fileSystem.remove(path);
    const file = await this.#fileSystem.openLogFile(path);
    this.#pendingFile = {
      path,
      file,
      firstSeq,
      frames: new FrameWriter(file, archiveMagic),
      index: new IndexBuilder(),
    };
    return this.#pendingFile;
  }

  async append({ frames, index }: PendingFile, batch: ArchivedBatch): Promise<void> {
    frames.add(encodeBatchHeader(batch), batch.data);
    index.add(batch, frames.position);
    if (frames.bufferedBytes >= flushThresholdBytes) await frames.flush();
  }

  async finish(
    pendingFile: PendingFile,
    lastBatch: ArchivedBatch,
    throughIndex: number,
  ): Promise<ArchiveFile> {
    const { file, frames, firstSeq } = pendingFile;
    await frames.flush();
    await file.datasync();
    await file.close();
    const { wallMs } = lastBatch;
    const lastSeq = lastBatch.firstSeq + lastBatch.count - 1;
    const name = `entries-${throughIndex}-${firstSeq}-${lastSeq}-${wallMs}.jrn`;
    const path = join(this.#directory, name);
    await this.#fileSystem.inBackground.rename(pendingFile.path, path);
    this.#pendingFile = undefined;
    await this.#fileSystem.inBackground.syncDirectory(this.#directory);
    this.#finished = { path, index: pendingFile.index };
    const { sizeBytes } = frames;
    return { path, throughIndex, firstSeq, lastSeq, wallMs, sizeBytes };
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
}
