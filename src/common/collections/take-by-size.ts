/**
 * Returns the exclusive end of the longest run of items from `from` that fits into `maxBytes`. The
 * first item is always included, so that an oversized item cannot block progress.
 */
export function findBatchEnd<Item>(
  items: readonly Item[],
  from: number,
  maxBytes: number,
  sizeOf: (item: Item) => number,
): number {
  let end = from;
  let bytes = 0;
  for (let item = items[end]; item !== undefined; item = items[end]) {
    bytes += sizeOf(item);
    if (bytes > maxBytes && end > from) break;
    end += 1;
  }
  return end;
}
