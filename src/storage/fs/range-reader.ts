import { readOpenFilesMax } from '../../common/platform/descriptors.ts';
import type { FileSystem, LogFile } from './file-system.ts';
import { CorruptFileError } from './frames.ts';

/** An open file keeps its disk space after an operator deletes it, so none stays open for long. */
const keepOpenMs = 5000;

type OpenFile = { readonly file: Promise<LogFile>; readonly reads: Set<Promise<unknown>> };

/** Reads parts of immutable files. It keeps files open, because opening costs more than reading. */
export class RangeReader {
  readonly #fileSystem: Pick<FileSystem, 'openToRead'>;
  /** A quarter of the descriptors that `DescriptorBudget` keeps from clients, or less. */
  readonly #openFilesMax = Math.min(512, readOpenFilesMax() / 32);
  readonly #openFiles = new Map<string, OpenFile>();
  #timer: NodeJS.Timeout | undefined;

  constructor(fileSystem: Pick<FileSystem, 'openToRead'>) {
    this.#fileSystem = fileSystem;
  }

  /** Rejects with a CorruptFileError if the file ends within the range. */
  async read(path: string, offset: number, sizeBytes: number): Promise<Buffer> {
    const { file, reads } = this.#openFiles.get(path) ?? this.#open(path);
    const buffer = Buffer.allocUnsafeSlow(sizeBytes);
    const read = file.then(opened => opened.read(buffer, offset));
    reads.add(read);
    try {
      if ((await read) < sizeBytes) throw new CorruptFileError(`${path} is truncated`);
      return buffer;
    } catch (error) {
      this.release(path);
      throw error;
    } finally {
      reads.delete(read);
    }
  }

  /** Closes a file once its reads have ended. */
  release(path: string): void {
    const open = this.#openFiles.get(path);
    if (open === undefined) return;
    this.#openFiles.delete(path);
    Promise.allSettled(open.reads)
      .then(async () => (await open.file).close())
      .catch(() => undefined);
  }

  releaseAll(): void {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    for (const path of this.#openFiles.keys()) this.release(path);
  }

  #open(path: string): OpenFile {
    const [oldestPath = ''] = this.#openFiles.keys();
    if (this.#openFiles.size >= this.#openFilesMax) this.release(oldestPath);
    const open: OpenFile = { file: this.#fileSystem.openToRead(path), reads: new Set() };
    this.#openFiles.set(path, open);
    this.#timer ??= setTimeout(() => this.releaseAll(), keepOpenMs).unref();
    return open;
  }
}
