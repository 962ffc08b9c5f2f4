import { onAbort } from '../../common/platform/abort.ts';
import { system } from '../../common/platform/system.ts';

/** A first-in, first-out semaphore whose waits can be cancelled. */
export class Semaphore {
  #freeCount: number;
  readonly #waiters = new Set<() => void>();
  /** A new iterator would have to skip the slots of all waiters that were deleted recently. */
  #queue = this.#waiters.values();

  constructor(size: number) {
    this.#freeCount = size;
  }

  /** Takes a permit if one is free. */
  tryAcquire(): boolean {
    if (this.#freeCount === 0) return false;
    this.#freeCount -= 1;
    return true;
  }

  /** Waits for the next free permit. Resolves with false after `timeoutMs` or an abort. */
  acquire(timeoutMs: number, signal: AbortSignal): Promise<boolean> {
    if (signal.aborted) return Promise.resolve(false);
    return new Promise(resolve => {
      const settle = (isAcquired: boolean): void => {
        this.#waiters.delete(grant);
        system.clearTimeout(timer);
        unsubscribe();
        resolve(isAcquired);
      };
      const grant = (): void => settle(true);
      const timer = system.setTimeout(() => settle(false), timeoutMs);
      const unsubscribe = onAbort(signal, () => settle(false));
      if (this.#waiters.size === 0) this.#queue = this.#waiters.values();
      this.#waiters.add(grant);
    });
  }

  release(): void {
    if (this.#waiters.size === 0) this.#freeCount += 1;
    else this.#queue.next().value?.();
  }
}
