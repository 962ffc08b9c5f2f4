import type { FileSystem, LogFile } from './file-system.ts';

/** Shorter waits are added up until they are worth a timer. */
const waitMinMs = 20;

/**
 * Limits reading to a number of bytes per second, however fast the disk is. It waits for as long as
 * that many bytes may take, in addition to the time that the read itself took: so the real rate is
 * below the limit, never above it.
 */
export class Pace {
  /** May be changed at any time. */
  bytesPerSecond: number;
  readonly #wait: (ms: number) => Promise<unknown>;
  #owedMs = 0;

  constructor(bytesPerSecond: number, wait: (ms: number) => Promise<unknown>) {
    this.bytesPerSecond = bytesPerSecond;
    this.#wait = wait;
  }

  /** Resolves when the next read may begin, after one of `bytes`. */
  async took(bytes: number): Promise<void> {
    this.#owedMs += (1000 * bytes) / this.bytesPerSecond;
    if (this.#owedMs < waitMinMs) return;
    const ms = this.#owedMs;
    this.#owedMs = 0;
    await this.#wait(ms);
  }
}

/** The same files; each read resolves only when the pace allows the next one. */
export const paced = (
  fileSystem: Pick<FileSystem, 'openToRead'>,
  pace: Pace,
): Pick<FileSystem, 'openToRead'> => ({
  openToRead: async path => {
    const file: LogFile = await fileSystem.openToRead(path);
    return {
      write: (buffer, offset) => file.write(buffer, offset),
      writeThrough: (buffer, offset) => file.writeThrough(buffer, offset),
      read: async (buffer, offset) => {
        const count = await file.read(buffer, offset);
        await pace.took(count);
        return count;
      },
      datasync: () => file.datasync(),
      truncate: sizeBytes => file.truncate(sizeBytes),
      sizeBytes: () => file.sizeBytes(),
      close: () => file.close(),
    };
  },
});
