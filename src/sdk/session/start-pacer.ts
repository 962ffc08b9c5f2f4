import { system } from '../../common/platform/system.ts';
import { timerMaxMs } from '../../common/types.ts';
import { Semaphore } from './semaphore.ts';

/**
 * Each start costs the cluster a few reads, which must not time out behind thousands of others. This
 * is half of the requests that a client has in flight, so that other calls pass a burst of streams.
 */
const startsMax = 64;

/** Paces one step in the start of streams, of which thousands may open or resume at once. */
export class StartPacer {
  readonly #permits = new Semaphore(startsMax);
  readonly #failurePauseMs: number;
  #successCount = 0;

  /** The next start waits `failurePauseMs` after a failed one. */
  constructor(failurePauseMs = 0) {
    this.#failurePauseMs = failurePauseMs;
  }

  /**
   * Waits for a turn, and returns the function that ends it. Only the first call of that function
   * counts. Stops waiting after `stallMs` in which no start has succeeded. Throws if the signal aborts.
   */
  async enter(signal: AbortSignal, stallMs = timerMaxMs): Promise<(hasFailed: boolean) => void> {
    const permits = this.#permits;
    let hasPermit = permits.tryAcquire();
    for (let seenCount = -1; !hasPermit && seenCount !== this.#successCount;) {
      seenCount = this.#successCount;
      hasPermit = await permits.acquire(Math.min(stallMs, timerMaxMs), signal);
      if (!hasPermit) signal.throwIfAborted();
    }
    let isOver = false;
    return hasFailed => {
      if (isOver) return;
      isOver = true;
      if (!hasFailed) this.#successCount += 1;
      if (hasPermit) this.#release(hasFailed ? this.#failurePauseMs : 0);
    };
  }

  #release(pauseMs: number): void {
    if (pauseMs === 0) this.#permits.release();
    else system.setTimeout(() => this.#permits.release(), pauseMs).unref();
  }
}
