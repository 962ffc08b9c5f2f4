/** A computation that yields wherever its caller may pause it to serve the event loop. */
export type Steps<Result> = Generator<void, Result, void>;

/** Runs all steps without a pause. */
export function runToEnd<Result>(steps: Steps<Result>): Result {
  for (;;) {
    const step = steps.next();
    if (step.done) return step.value;
  }
}

/** Like `Array.map`, with one step per item. */
export function* mapInSteps<Item, Result>(
  items: readonly Item[],
  map: (item: Item, index: number) => Result,
): Steps<Result[]> {
  const results: Result[] = [];
  for (const item of items) {
    yield;
    results.push(map(item, results.length));
  }
  return results;
}

/** Runs steps until the last one, or until `shouldPause` holds. The caller can then continue them. */
export function runUntil<Result>(
  steps: Steps<Result>,
  shouldPause: () => boolean,
): IteratorResult<void, Result> {
  let step = steps.next();
  while (!step.done && !shouldPause()) step = steps.next();
  return step;
}
