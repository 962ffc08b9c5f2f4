import { timerMaxMs } from '../../common/types.ts';
import { Semaphore } from './semaphore.ts';

/** Half of the requests that a client has in flight, so that other calls pass a burst of streams. */
const readsMax = 64;

/** Paces the reads that fix the starting points of streams, of which thousands may open at once. */
export class FirstReads {
  readonly #permits = new Semaphore(readsMax);
  #doneCount = 0;

  /** Waits for a turn while other reads succeed. After `stallMs` without that, it reads anyway. */
  async run<Result>(
    read: () => Promise<Result>,
    stallMs: number,
    signal: AbortSignal,
  ): Promise<Result> {
    let hasPermit = this.#permits.tryAcquire();
    for (let seenCount = -1; !hasPermit && seenCount !== this.#doneCount;) {
      seenCount = this.#doneCount;
      hasPermit = await this.#permits.acquire(Math.min(stallMs, timerMaxMs), signal);
    }
    try {
      const result = await read();
      this.#doneCount += 1;
      return result;
    } finally {
      if (hasPermit) this.#permits.release();
    }
  }
}
