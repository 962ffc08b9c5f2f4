/** Finds the values registered under any prefix of a string, with one lookup per prefix length. */
export class PrefixIndex<Value> {
  readonly #prefixesByLength = new Map<number, Map<string, Set<Value>>>();

  add(prefix: string, value: Value): void {
    const prefixes = this.#prefixesByLength.get(prefix.length) ?? new Map<string, Set<Value>>();
    prefixes.set(prefix, (prefixes.get(prefix) ?? new Set<Value>()).add(value));
    this.#prefixesByLength.set(prefix.length, prefixes);
  }

  delete(prefix: string, value: Value): void {
    const prefixes = this.#prefixesByLength.get(prefix.length);
    const values = prefixes?.get(prefix);
    values?.delete(value);
    if (values?.size === 0) prefixes?.delete(prefix);
    if (prefixes?.size === 0) this.#prefixesByLength.delete(prefix.length);
  }

  *find(texts: readonly string[]): Generator<Value> {
    for (const [length, prefixes] of this.#prefixesByLength) {
      for (const text of texts) yield* prefixes.get(text.slice(0, length)) ?? [];
    }
  }
}
