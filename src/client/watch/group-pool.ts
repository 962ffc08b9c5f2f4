/**
 * A reference-counted cache. Callers with the same key share one group of waiters, which is dropped
 * when the last caller finishes.
 */
export class GroupPool<Group> {
  readonly #entries = new Map<string, { readonly group: Group; userCount: number }>();

  get groups(): readonly Group[] {
    return [...this.#entries.values()].map(({ group }) => group);
  }

  async use<Result>(
    key: readonly (string | undefined)[],
    create: () => Group,
    run: (group: Group) => Promise<Result>,
  ): Promise<Result> {
    const serializedKey = JSON.stringify(key);
    const entry = this.#entries.get(serializedKey) ?? { group: create(), userCount: 0 };
    this.#entries.set(serializedKey, entry);
    entry.userCount += 1;
    try {
      return await run(entry.group);
    } finally {
      entry.userCount -= 1;
      if (entry.userCount === 0) this.#entries.delete(serializedKey);
    }
  }
}
