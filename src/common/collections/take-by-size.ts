/**
 * The end of those, from a place on, that together have at most so many bytes. At least one, if
 * there is one: whoever takes a part at a time gets on even when the next item is larger.
 */
export function endOfFit<Item>(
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
