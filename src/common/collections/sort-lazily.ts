/**
 * Yields the items in order, and reorders the array. The first costs O(n) comparisons and each further
 * one O(log n), so a reader that stops or pauses does not pay for the whole sort. It is not stable.
 */
export function* sortLazily<Item>(
  heap: Item[],
  isBefore: (a: Item, b: Item) => boolean,
): Generator<Item> {
  const siftDown = (item: Item, from: number): void => {
    let parent = from;
    for (let child = 2 * parent + 1; child < heap.length; child = 2 * parent + 1) {
      const hasRight = child + 1 < heap.length;
      if (hasRight && isBefore(heap[child + 1] as Item, heap[child] as Item)) child += 1;
      if (!isBefore(heap[child] as Item, item)) break;
      heap[parent] = heap[child] as Item;
      parent = child;
    }
    heap[parent] = item;
  };
  for (let index = Math.floor(heap.length / 2) - 1; index >= 0; index -= 1)
    siftDown(heap[index] as Item, index);
  while (heap.length > 0) {
    yield heap[0] as Item;
    const last = heap.pop() as Item;
    if (heap.length > 0) siftDown(last, 0);
  }
}
