import { system } from '../../common/platform/system.ts';
import { timerMaxMs } from '../../common/types.ts';
import { Semaphore } from './semaphore.ts';

/** Each start costs the cluster a few reads, which must not time out behind thousands of others. */
const startsMax = 64;
/** The next start waits this long after a failed one, so that an outage causes no busy loop. */
const failurePauseMs = 100;

/** Paces the streams of a client that start or resume at the same time. */
export class StreamStarts {
  readonly #permits = new Semaphore(startsMax);

  /**
   * Waits for a turn, and returns the function that ends it. Only the first call of that function
   * counts. Throws if the signal aborts.
   */
  async enter(signal: AbortSignal): Promise<(hasFailed: boolean) => void> {
    const permits = this.#permits;
    while (!permits.tryAcquire() && !(await permits.acquire(timerMaxMs, signal)))
      signal.throwIfAborted();
    let isOver = false;
    return hasFailed => {
      if (isOver) return;
      isOver = true;
      if (hasFailed) system.setTimeout(() => permits.release(), failurePauseMs).unref();
      else permits.release();
    };
  }
}
