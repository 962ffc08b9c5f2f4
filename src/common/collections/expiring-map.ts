import { TreeWeigher } from './btree-weight.ts';
import { PersistentMap } from './persistent-map.ts';

/** `endsAtMs` is 0 for a value that does not expire. */
export type Expiring = { readonly endsAtMs: number };
export type ExpiringMapRules<Value> = {
  getKey(value: Value): string;
  /** Estimates the memory of a value in bytes. */
  weigh(value: Value): number;
};

/** Formats a non-negative integer so that strings sort like the numbers. */
export const toSortable = (number: number): string => String(number).padStart(16, '0');

/** An immutable map that can find the value that expires first. The owner removes expired values. */
export class ExpiringMap<Value extends Expiring> {
  readonly #getKey: (value: Value) => string;
  readonly #weigher: TreeWeigher<Value>;
  readonly #byKey: PersistentMap<Value>;
  readonly #byEnd: PersistentMap<Value>;

  private constructor(
    getKey: (value: Value) => string,
    weigher: TreeWeigher<Value>,
    byKey: PersistentMap<Value>,
    byEnd: PersistentMap<Value>,
  ) {
    this.#getKey = getKey;
    this.#weigher = weigher;
    this.#byKey = byKey;
    this.#byEnd = byEnd;
  }

  static empty<Value extends Expiring>(rules: ExpiringMapRules<Value>): ExpiringMap<Value> {
    const none = PersistentMap.empty<Value>();
    return new ExpiringMap(rules.getKey, new TreeWeigher(rules.weigh), none, none);
  }

  get size(): number {
    return this.#byKey.size;
  }

  get memoryBytes(): number {
    return this.size === 0 ? 0 : this.#byKey.weigh(this.#weigher);
  }

  get nextToExpire(): Value | undefined {
    if (this.#byEnd.size === 0) return undefined;
    const [first] = this.#byEnd.entries();
    return first?.[1];
  }

  /** Returns the value, unless it has expired by `nowMs`. */
  get(key: string, nowMs: number): Value | undefined {
    const value = this.#byKey.get(key);
    return value?.endsAtMs === 0 || (value?.endsAtMs ?? 0) > nowMs ? value : undefined;
  }

  with(value: Value): ExpiringMap<Value> {
    const key = this.#getKey(value);
    const others = this.#withoutEnd(key);
    const byEnd =
      value.endsAtMs === 0 ? others : others.with(toSortable(value.endsAtMs) + key, value);
    return new ExpiringMap(this.#getKey, this.#weigher, this.#byKey.with(key, value), byEnd);
  }

  without(value: Value): ExpiringMap<Value> {
    const key = this.#getKey(value);
    const byKey = this.#byKey.without(key);
    return new ExpiringMap(this.#getKey, this.#weigher, byKey, this.#withoutEnd(key));
  }

  /** Removes up to `limit` values that have expired by `nowMs`. */
  withoutExpired(nowMs: number, limit: number): ExpiringMap<Value> {
    let map: ExpiringMap<Value> = this;
    for (let count = 0; count < limit; count += 1) {
      const value = map.nextToExpire;
      if (value === undefined || value.endsAtMs > nowMs) break;
      map = map.without(value);
    }
    return map;
  }

  /** Yields the values whose keys start with `prefix`, in key order, including expired ones. */
  *values(prefix = ''): Generator<Value> {
    for (const [key, value] of this.#byKey.entries(prefix)) {
      if (!key.startsWith(prefix)) return;
      yield value;
    }
  }

  #withoutEnd(key: string): PersistentMap<Value> {
    const { endsAtMs = 0 } = this.#byKey.get(key) ?? {};
    return endsAtMs === 0 ? this.#byEnd : this.#byEnd.without(toSortable(endsAtMs) + key);
  }
}
