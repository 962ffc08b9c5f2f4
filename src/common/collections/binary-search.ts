/**
 * The first place in `[from, end)` at which it holds, or `end`; where it holds at a place, it holds
 * at all that come later. Found in O(log n) questions.
 */
export function firstWhere(from: number, end: number, holds: (place: number) => boolean): number {
  let low = from;
  let high = end;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (holds(middle)) high = middle;
    else low = middle + 1;
  }
  return low;
}
