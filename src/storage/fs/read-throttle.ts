import type { FileSystem, LogFile } from './file-system.ts';

/** The shortest sleep. Smaller throttling delays are added up until they reach this length. */
const waitMinMs = 20;

/**
 * Limits the read rate. The delay is added to the time that each read takes, so the actual rate
 * always stays below the limit.
 */
export class ReadThrottle {
  /** The rate limit, which may be changed at any time. */
  bytesPerSecond: number;
  readonly #wait: (delayMs: number) => Promise<unknown>;
  #pendingDelayMs = 0;

  constructor(bytesPerSecond: number, wait: (delayMs: number) => Promise<unknown>) {
    this.bytesPerSecond = bytesPerSecond;
    this.#wait = wait;
  }

  /** Accounts for a completed read and resolves when the next one may start. */
  async consume(bytes: number): Promise<void> {
    this.#pendingDelayMs += (1000 * bytes) / this.bytesPerSecond;
    if (this.#pendingDelayMs < waitMinMs) return;
    const delayMs = this.#pendingDelayMs;
    this.#pendingDelayMs = 0;
    await this.#wait(delayMs);
  }
}

/** Wraps a file system so that all reads go through the throttle. */
export const withReadThrottle = (
  fileSystem: Pick<FileSystem, 'openToRead'>,
  throttle: ReadThrottle,
): Pick<FileSystem, 'openToRead'> => ({
  openToRead: async path => {
    const file: LogFile = await fileSystem.openToRead(path);
    return {
      write: (buffer, offset) => file.write(buffer, offset),
      writeThrough: (buffer, offset) => file.writeThrough(buffer, offset),
      read: async (buffer, offset) => {
        const bytesRead = await file.read(buffer, offset);
        await throttle.consume(bytesRead);
        return bytesRead;
      },
      datasync: () => file.datasync(),
      truncate: sizeBytes => file.truncate(sizeBytes),
      sizeBytes: () => file.sizeBytes(),
      close: () => file.close(),
    };
  },
});
