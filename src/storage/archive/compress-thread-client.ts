import { once } from 'node:events';
import { Worker } from 'node:worker_threads';
import pLimit from 'p-limit';
import { type Bundle, pack, unpack } from './compress-thread-protocol.ts';

/** The thread takes about 10 MiB, so it ends after this time without work. */
const idleMs = 30_000;

/** Starts `compress-thread.ts` when blocks need it, and ends it when they stop. */
export class CompressThread {
  readonly #oneAtATime = pLimit(1);
  #thread: Worker | undefined;
  #timer: NodeJS.Timeout | undefined;

  /** Resolves to an empty list if the thread fails, because plain frames are better than none. */
  compress(contents: readonly Buffer[]): Promise<Buffer[]> {
    const request = pack(contents);
    return this.#oneAtATime(() =>
      this.#send(request).then(unpack, () => {
        this.#stop();
        return [];
      }),
    );
  }

  async #send(request: Bundle): Promise<Bundle> {
    clearTimeout(this.#timer);
    this.#thread ??= new Worker(new URL('./compress-thread.js', import.meta.url), {
      resourceLimits: { maxYoungGenerationSizeMb: 1 },
    });
    const thread = this.#thread;
    thread.ref();
    thread.postMessage(request, [request.bytes]);
    const [reply] = await once(thread, 'message');
    thread.unref();
    this.#timer = setTimeout(() => this.#stop(), idleMs).unref();
    return reply;
  }

  #stop(): void {
    void this.#thread?.terminate();
    this.#thread = undefined;
  }
}
