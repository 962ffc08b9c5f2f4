/** Mixes numbers into one 32-bit hash (the finalizer of MurmurHash3). */
export function mixSeed(...values: readonly number[]): number {
  let hash = 0x9e3779b9;
  for (const value of values) {
    hash = Math.imul(hash ^ value, 0x85ebca6b);
    hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2ae35);
    hash ^= hash >>> 16;
  }
  return hash >>> 0;
}

/**
 * A seeded pseudo-random number generator (mulberry32). Links, servers and the fault plan each have
 * their own, so removing a fault from a plan does not change unrelated random choices.
 */
export class Random {
  #state: number;

  constructor(...key: readonly number[]) {
    this.#state = mixSeed(...key);
  }

  /** Returns a number in [0, 1). */
  next(): number {
    this.#state = (this.#state + 0x6d2b79f5) | 0;
    let value = Math.imul(this.#state ^ (this.#state >>> 15), 1 | this.#state);
    value = (value + Math.imul(value ^ (value >>> 7), 61 | value)) ^ value;
    return ((value ^ (value >>> 14)) >>> 0) / 4294967296;
  }

  between(low: number, high: number): number {
    return low + this.next() * (high - low);
  }

  /** Returns an integer in [0, count). */
  below(count: number): number {
    return Math.floor(this.next() * count);
  }

  chance(probability: number): boolean {
    return this.next() < probability;
  }

  pick<T>(items: readonly [T, ...T[]]): T {
    return items[this.below(items.length)] ?? items[0];
  }

  /** Returns a delay that is usually below 1 ms, and up to `longDelayMaxMs` in 10% of calls. */
  delay(longDelayMaxMs: number): number {
    return this.chance(0.1) ? this.between(0, longDelayMaxMs) : this.next();
  }
}
