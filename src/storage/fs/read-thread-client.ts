import { OnDemandThread } from '../../common/platform/on-demand-thread.ts';
import type { ReadReply, ReadRequest, ReleaseRequest } from './read-thread-protocol.ts';

/** The thread takes about 10 MiB, so only a read of this many ranges starts it. */
const startMinRanges = 16;
/** One range costs less in the thread pool. */
const tripMinRanges = 2;
/** The thread gives up a request after a few slow reads. */
const threadTimeoutMs = 10_000;

export type FileRange = {
  readonly path: string;
  readonly offset: number;
  readonly sizeBytes: number;
};

/** Starts `read-thread.ts` when scattered reads need it, and ends it when they stop. */
export class ReadThread {
  readonly #thread = new OnDemandThread<ReadRequest | ReleaseRequest, ReadReply | undefined>(
    () => new URL('./read-thread.js', import.meta.url),
    threadTimeoutMs,
  );

  /** Returns the first ranges, as many as it could read quickly. The caller reads the others. */
  async read(ranges: readonly FileRange[]): Promise<Buffer[]> {
    if (ranges.length < (this.#thread.isStarted ? tripMinRanges : startMinRanges)) return [];
    const reply = await this.#thread.request(toRequest(ranges)).catch(() => undefined);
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
    this.#thread.post({ released: path });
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
