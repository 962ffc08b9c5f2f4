import type { StoredObject } from '../../machines/custom/stored-value.ts';
import { observeListings } from '../../machines/custom/value-draft.ts';

/** Listing a key through a proxy takes about 2 µs of CPU, most of it in V8. */
const msPerKey = 0.02;
const objectMinKeys = 1000;

/**
 * The time that a call in the code process gets beyond its limit, for listing all keys of large
 * objects. Each object counts once, so an endless loop is still stopped.
 */
export class ListingAllowance {
  readonly #listed = new WeakSet<StoredObject>();
  #keyCount = 0;

  get extraMs(): number {
    return Math.ceil(this.#keyCount * msPerKey);
  }

  /** Adds the listings of `run`. Calls `onGrowth` before each one that adds time. */
  measure<Result>(run: () => Result, onGrowth?: () => void): Result {
    return observeListings(run, object => {
      if (object.properties.size < objectMinKeys || this.#listed.has(object)) return;
      this.#listed.add(object);
      this.#keyCount += object.properties.size;
      onGrowth?.();
    });
  }
}
