/**
 * Counts how often each situation occurred, so that tests can verify that rare paths were reached.
 */
export class Coverage {
  readonly #counts = new Map<string, number>();

  increment(name: string, count = 1): void {
    this.#counts.set(name, (this.#counts.get(name) ?? 0) + count);
  }

  add(other: Coverage): void {
    for (const [name, count] of other.#counts) this.increment(name, count);
  }

  count(name: string): number {
    return this.#counts.get(name) ?? 0;
  }

  sorted(): readonly (readonly [string, number])[] {
    return [...this.#counts].sort(([, a], [, b]) => b - a);
  }
}
