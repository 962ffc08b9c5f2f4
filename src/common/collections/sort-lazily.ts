import { createRowCounter, type Steps } from '../steps.ts';

type IsBefore<Item> = (a: Item, b: Item) => boolean;

/**
 * Returns an iterator over the items in order, and reorders the array. The steps cost O(n)
 * comparisons and each item O(log n), so a reader that stops or pauses does not pay for the whole
 * sort. It is not stable.
 */
export function* sortLazily<Item>(heap: Item[], isBefore: IsBefore<Item>): Steps<Generator<Item>> {
  const isStepOver = createRowCounter();
  for (let index = Math.floor(heap.length / 2) - 1; index >= 0; index -= 1) {
    siftDown(heap, isBefore, heap[index] as Item, index);
    if (isStepOver()) yield;
  }
  return drain(heap, isBefore);
}

function* drain<Item>(heap: Item[], isBefore: IsBefore<Item>): Generator<Item> {
  while (heap.length > 0) {
    yield heap[0] as Item;
    const last = heap.pop() as Item;
    if (heap.length > 0) siftDown(heap, isBefore, last, 0);
  }
}

function siftDown<Item>(heap: Item[], isBefore: IsBefore<Item>, item: Item, from: number): void {
  let parent = from;
  for (let child = 2 * parent + 1; child < heap.length; child = 2 * parent + 1) {
    const hasRight = child + 1 < heap.length;
    if (hasRight && isBefore(heap[child + 1] as Item, heap[child] as Item)) child += 1;
    if (!isBefore(heap[child] as Item, item)) break;
    heap[parent] = heap[child] as Item;
    parent = child;
  }
  heap[parent] = item;
}
