/** Finds the values registered under any prefix of a string, with one lookup per prefix length. */
export class PrefixIndex<Value> {
  readonly #byLength = new Map<number, Map<string, Set<Value>>>();

  add(prefix: string, value: Value): void {
    const prefixes = this.#byLength.get(prefix.length) ?? new Map<string, Set<Value>>();
    prefixes.set(prefix, (prefixes.get(prefix) ?? new Set<Value>()).add(value));
    this.#byLength.set(prefix.length, prefixes);
  }

  delete(prefix: string, value: Value): void {
    const prefixes = this.#byLength.get(prefix.length);
    const values = prefixes?.get(prefix);
    values?.delete(value);
    if (values?.size === 0) prefixes?.delete(prefix);
    if (prefixes?.size === 0) this.#byLength.delete(prefix.length);
  }

  *find(texts: readonly string[]): Generator<Value> {
    for (const [length, prefixes] of this.#byLength) {
      for (const text of texts) yield* prefixes.get(text.slice(0, length)) ?? [];
    }
  }
}
