import assert from 'node:assert/strict';

/** Reads the next items of a stream without ending it. */
export async function take<Item>(stream: AsyncIterator<Item>, count: number): Promise<Item[]> {
  const items: Item[] = [];
  while (items.length < count) {
    const { done, value } = await stream.next();
    assert.ok(!done, `the stream ended after ${items.length} of ${count} items`);
    items.push(value);
  }
  return items;
}

/** Resolves with the reason when the signal aborts. */
export const aborted = (signal: AbortSignal): Promise<unknown> =>
  new Promise(resolve => {
    if (signal.aborted) resolve(signal.reason);
    else signal.addEventListener('abort', () => resolve(signal.reason));
  });

export const range = (count: number, first = 0): number[] =>
  Array.from({ length: count }, (_, index) => first + index);
