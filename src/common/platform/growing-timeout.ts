import { system } from './system.ts';

/** A timeout grows to at most this multiple of its first value. */
const growthMax = 16;
/** It starts over once it has not expired for this many times its current value. */
const memoryTimeouts = 5;

/**
 * A timeout that doubles each time it expires. With a fixed one, a peer that is slower than it would
 * never be reached, and each retry would add to that peer's load.
 */
export class GrowingTimeout {
  readonly #firstMs: number;
  readonly #now: () => number;
  #grownMs = 0;
  #expiredAtMs = Number.NEGATIVE_INFINITY;

  constructor(firstMs: number, now = (): number => system.now()) {
    this.#firstMs = firstMs;
    this.#now = now;
  }

  /** The time limit for the next attempt. */
  get ms(): number {
    const isRecent = this.#now() - this.#expiredAtMs < memoryTimeouts * this.#grownMs;
    return isRecent ? this.#grownMs : this.#firstMs;
  }

  /** Records that an attempt got no response within `limitMs`. */
  expire(limitMs = this.ms): void {
    this.#grownMs = Math.min(growthMax * this.#firstMs, Math.max(this.ms, 2 * limitMs));
    this.#expiredAtMs = this.#now();
  }

  /** Runs an attempt with the current limit. A quick failure, such as a refusal, is no expiry. */
  async run<Result>(attempt: (limitMs: number) => Promise<Result>): Promise<Result> {
    const [limitMs, startedAtMs] = [this.ms, this.#now()];
    try {
      return await attempt(limitMs);
    } catch (error) {
      if (this.#now() - startedAtMs >= limitMs / 2) this.expire(limitMs);
      throw error;
    }
  }
}
