/**
 * Returns the first index in `[from, end)` that satisfies `predicate`, or `end`. Once the predicate
 * is true, it must be true for all later indexes.
 */
export function binarySearch(
  from: number,
  end: number,
  predicate: (index: number) => boolean,
): number {
  let low = from;
  let high = end;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (predicate(middle)) high = middle;
    else low = middle + 1;
  }
  return low;
}
