/* Reads ranges whose negative indexes count from the end, as in Redis. */

export type Page<Item> = { readonly items: readonly Item[]; readonly total: number };
export type ReadPage<Item> = (page: {
  readonly skip: number;
  readonly limit: number;
}) => Promise<Page<Item>>;

const pageMaxItems = 10_000;

/** Returns the items from `start` to `end`, both included. */
export function sliceRange<Item>(items: readonly Item[], start: number, end: number): Item[] {
  return items.slice(start, end === -1 ? undefined : end + 1);
}

/** Like `sliceRange`, for a list in the cluster. A range beyond one page is not one snapshot. */
export async function readRange<Item>(
  readPage: ReadPage<Item>,
  start: number,
  end: number,
): Promise<Page<Item>> {
  const length = start < 0 || end < -1 ? (await readPage({ skip: 0, limit: 0 })).total : 0;
  const first = start < 0 ? Math.max(0, length + start) : start;
  const count = end === -1 ? Number.POSITIVE_INFINITY : (end < 0 ? length + end : end) - first + 1;
  const items: Item[] = [];
  for (;;) {
    const limit = Math.max(0, Math.min(pageMaxItems, count - items.length));
    const { items: page, total } = await readPage({ skip: first + items.length, limit });
    items.push(...page);
    if (page.length === 0 || items.length >= Math.min(count, total - first))
      return { items, total };
  }
}
