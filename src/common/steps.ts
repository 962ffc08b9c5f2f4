/** A computation that yields wherever its caller may pause it to serve the event loop. */
export type Steps<Result> = Generator<void, Result, void>;

/** The result of a computation that is always short, or the steps of one that can be long. */
export type MaybeSteps<Result> = Result | Steps<Result>;

const generatorPrototype: object = Object.getPrototypeOf(function* () {}).prototype;

export const isSteps = <Result>(value: MaybeSteps<Result>): value is Steps<Result> =>
  Object.prototype.isPrototypeOf.call(generatorPrototype, value as object);

/** The number of keys, jobs or other rows that one step handles. It takes about a millisecond. */
export const rowsPerStep = 100;

/** Counts the rows that were just handled, by default one. Returns true when it is time to yield. */
export type RowCounter = (rows?: number) => boolean;

export function createRowCounter(): RowCounter {
  let count = 0;
  return (rows = 1) => {
    count += rows;
    if (count < rowsPerStep) return false;
    count = 0;
    return true;
  };
}

/** Runs all steps without a pause. */
export function runToEnd<Result>(steps: MaybeSteps<Result>): Result {
  if (!isSteps(steps)) return steps;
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
  if (items.length > 0) yield;
  return yield* mapRows(items, map, 1);
}

/** Like `Array.map`, with one step per `itemsPerStep` items. */
export function* mapRows<Item, Result>(
  items: readonly Item[],
  map: (item: Item, index: number) => Result,
  itemsPerStep = rowsPerStep,
): Steps<Result[]> {
  // Sessions keep the results of operations, and `push` would allocate spare room.
  const results = new Array<Result>(items.length);
  for (let index = 0; index < items.length; index += 1) {
    if (index > 0 && index % itemsPerStep === 0) yield;
    results[index] = map(items[index] as Item, index);
  }
  return results;
}

/** Like `Array.filter` on a long iteration, with one step per `rowsPerStep` items. */
export function* collectRows<Item>(
  items: Iterable<Item>,
  isIncluded: (item: Item) => boolean = () => true,
): Steps<Item[]> {
  const isStepOver = createRowCounter();
  const included: Item[] = [];
  for (const item of items) {
    if (isIncluded(item)) included.push(item);
    if (isStepOver()) yield;
  }
  return included;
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
