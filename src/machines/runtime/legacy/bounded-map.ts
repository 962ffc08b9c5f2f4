/**
 * A map with fast access to its oldest entry. A plain Map is slow to find its first key after many
 * deletions, and a full table deletes on every insertion.
 */
export class BoundedMap<Value extends object> {
  readonly #values = new Map<string, Value>();
  /** Entries in insertion order, starting at `#oldestIndex`. Replaced entries are skipped. */
  #insertionOrder: { readonly key: string; readonly value: Value }[] = [];
  #oldestIndex = 0;

  get size(): number {
    return this.#values.size;
  }

  get(key: string): Value | undefined {
    return this.#values.get(key);
  }

  set(key: string, value: Value): void {
    this.#values.set(key, value);
    this.#insertionOrder.push({ key, value });
  }

  /** Returns the entries, oldest first. */
  entries(): (readonly [string, Value])[] {
    return this.#insertionOrder
      .slice(this.#oldestIndex)
      .filter(({ key, value }) => this.#values.get(key) === value)
      .map(({ key, value }) => [key, value] as const);
  }

  oldest(): Value | undefined {
    for (
      let entry = this.#insertionOrder[this.#oldestIndex];
      entry !== undefined;
      entry = this.#insertionOrder[this.#oldestIndex]
    ) {
      if (this.#values.get(entry.key) === entry.value) return entry.value;
      this.#oldestIndex += 1;
    }
    return undefined;
  }

  deleteOldest(): void {
    if (this.oldest() === undefined) return;
    const { key } = this.#insertionOrder[this.#oldestIndex] ?? { key: '' };
    this.#values.delete(key);
    this.#oldestIndex += 1;
    if (this.#oldestIndex < this.#insertionOrder.length / 2) return;
    this.#insertionOrder = this.#insertionOrder.slice(this.#oldestIndex);
    this.#oldestIndex = 0;
  }
}
