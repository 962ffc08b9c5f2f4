import { Worker } from 'node:worker_threads';
import type { ReadReply, ReadRequest, ReleaseRequest } from './read-thread-protocol.ts';

/** The thread takes about 10 MiB, so only a read of this many ranges starts it. */
const startMinRanges = 16;
/** One range costs less in the thread pool. */
const tripMinRanges = 2;
/** The thread ends after one or two such periods without a read. A failed one restarts after one. */
const idleMs = 30_000;

export type FileRange = {
  readonly path: string;
  readonly offset: number;
  readonly sizeBytes: number;
};

/** Starts `read-thread.ts` when scattered reads need it, and ends it when they stop. */
export class ReadThread {
  #thread: Worker | undefined;
  /** The thread replies in the order of the requests. */
  readonly #waiters: ((reply: ReadReply | undefined) => void)[] = [];
  #timer: NodeJS.Timeout | undefined;
  #wasUsed = false;

  /** Returns the first ranges, as many as it could read quickly. */
  async read(ranges: readonly FileRange[]): Promise<Buffer[]> {
    if (this.#timer === undefined && ranges.length >= startMinRanges) this.#start();
    const thread = this.#thread;
    if (thread === undefined || ranges.length < tripMinRanges) return [];
    this.#wasUsed = true;
    thread.postMessage(toRequest(ranges));
    if (this.#waiters.length === 0) thread.ref();
    const reply = await new Promise<ReadReply | undefined>(resolve => this.#waiters.push(resolve));
    const contents: Buffer[] = [];
    for (let offset = 0; reply !== undefined && contents.length < reply.count;) {
      const { sizeBytes } = ranges[contents.length] as FileRange;
      contents.push(Buffer.from(reply.bytes, offset, sizeBytes));
      offset += sizeBytes;
    }
    return contents;
  }

  /** Closes a file that was deleted or replaced, or all files. */
  release(path?: string): void {
    this.#thread?.postMessage({ released: path } satisfies ReleaseRequest);
  }

  #start(): void {
    this.#timer = setInterval(() => this.#stopIfIdle(), idleMs).unref();
    try {
      this.#thread = new Worker(new URL('./read-thread.js', import.meta.url), {
        resourceLimits: { maxYoungGenerationSizeMb: 1 },
      });
    } catch {
      // Without the thread, the callers read the ranges themselves.
      return;
    }
    const thread = this.#thread;
    thread.on('message', (reply: ReadReply) => {
      this.#waiters.shift()?.(reply);
      if (this.#waiters.length === 0) thread.unref();
    });
    thread.on('error', () => {
      if (this.#thread !== thread) return;
      this.#thread = undefined;
      for (const resolve of this.#waiters.splice(0)) resolve(undefined);
    });
  }

  #stopIfIdle(): void {
    const isIdle = !this.#wasUsed && this.#waiters.length === 0;
    this.#wasUsed = false;
    if (!isIdle) return;
    clearInterval(this.#timer);
    void this.#thread?.terminate();
    [this.#thread, this.#timer] = [undefined, undefined];
  }
}

function toRequest(ranges: readonly FileRange[]): ReadRequest {
  const paths: string[] = [];
  const numbers = new Float64Array(3 * ranges.length);
  let [at, totalBytes] = [0, 0];
  for (const { path, offset, sizeBytes } of ranges) {
    if (path !== paths.at(-1)) paths.push(path);
    numbers[at++] = paths.length - 1;
    numbers[at++] = offset;
    numbers[at++] = sizeBytes;
    totalBytes += sizeBytes;
  }
  return { paths, ranges: numbers, totalBytes };
}
