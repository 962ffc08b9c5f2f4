/**
 * Returns the first `limit` distinct names from `start` on, in order, and the name after them. It
 * takes one pass and never sorts more than two pages, however many names there are.
 */
export function selectNamePage(
  names: Iterable<string>,
  { start = '', limit }: { readonly start: string | undefined; readonly limit: number },
): { readonly names: string[]; readonly next: string | undefined } {
  const keepSmallest = (set: ReadonlySet<string>): string[] =>
    [...set].sort((a, b) => (a < b ? -1 : 1)).slice(0, limit + 1);
  let candidates = new Set<string>();
  let largestNeeded: string | undefined;
  for (const name of names) {
    if (name < start || (largestNeeded !== undefined && name > largestNeeded)) continue;
    candidates.add(name);
    if (candidates.size < 2 * (limit + 1)) continue;
    const smallest = keepSmallest(candidates);
    largestNeeded = smallest.at(-1);
    candidates = new Set(smallest);
  }
  const smallest = keepSmallest(candidates);
  return { names: smallest.slice(0, limit), next: smallest[limit] };
}
