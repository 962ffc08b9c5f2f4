import { system } from './system.ts';

/** Delays in milliseconds before jitter, which shortens each by up to half. */
export type BackoffLimits = {
  readonly firstMs: number;
  readonly maxMs: number;
  /** The factor from one delay to the next. Defaults to 2. */
  readonly growth?: number;
};

const defaultLimits: BackoffLimits = { firstMs: 25, maxMs: 500 };
/** For reaching a new leader. Its delays add to the duration of a failover, so they stay short. */
export const failoverBackoff: BackoffLimits = { firstMs: 50, maxMs: 100 };

/** A failure this long after the previous one starts a new series. */
const resetAfterMs = 5000;

/**
 * Returns the delay before a retry that follows `retries` earlier ones. It grows exponentially, and
 * jitter spreads out the clients that saw the same failure.
 */
export function computeBackoffMs(retries: number, limits = defaultLimits): number {
  const { firstMs, maxMs, growth = 2 } = limits;
  return Math.min(maxMs, firstMs * growth ** retries) * (0.5 + system.random() / 2);
}

/** The delays of one reconnect loop. They start over after 5 s without a failure. */
export class Backoff {
  readonly #limits: BackoffLimits;
  #retries = 0;
  #failedAtMs = Number.NEGATIVE_INFINITY;

  constructor(limits = defaultLimits) {
    this.#limits = limits;
  }

  /** Records a failure, and returns the delay before the next attempt. */
  nextMs(): number {
    const nowMs = system.now();
    this.#retries = nowMs - this.#failedAtMs > resetAfterMs ? 0 : this.#retries + 1;
    this.#failedAtMs = nowMs;
    return computeBackoffMs(this.#retries, this.#limits);
  }
}
