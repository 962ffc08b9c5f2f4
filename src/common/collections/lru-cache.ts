/** Keeps the most recently used values up to a total size. The newest one always stays. */
export class LruCache<Key, Value> {
  readonly #maxBytes: number;
  /** Least recently used first. */
  readonly #items = new Map<Key, { readonly value: Value; readonly sizeBytes: number }>();
  #sizeBytes = 0;

  constructor(maxBytes: number) {
    this.#maxBytes = maxBytes;
  }

  get(key: Key): Value | undefined {
    const item = this.#items.get(key);
    if (item === undefined) return undefined;
    this.#items.delete(key);
    this.#items.set(key, item);
    return item.value;
  }

  set(key: Key, value: Value, sizeBytes: number): void {
    this.delete(key);
    this.#sizeBytes += sizeBytes;
    if (this.#sizeBytes > this.#maxBytes) this.#evict();
    this.#items.set(key, { value, sizeBytes });
  }

  delete(key: Key): void {
    this.#sizeBytes -= this.#items.get(key)?.sizeBytes ?? 0;
    this.#items.delete(key);
  }

  /** Frees an eighth at once, because finding the oldest key of a Map passes all deleted ones. */
  #evict(): void {
    for (const key of this.#items.keys()) {
      if (this.#sizeBytes <= (7 / 8) * this.#maxBytes) return;
      this.delete(key);
    }
  }
}
