/*
 * Memory estimates decide whether a transaction commits, so all of them are part of the replicated
 * protocol. They may depend only on the logical state, never on object identity or on how a replica
 * reached that state. Changing a size constant requires a new feature level.
 *
 * The constants model 64-bit V8; test/machines/memory-calibration.extended.test.ts compares them
 * with real heap use.
 */

/** Estimated size of a string that may need two bytes per character. */
export const stringBytes = (text: string | undefined): number => (text ? 24 + 2 * text.length : 0);

export function sumBytes<Item>(items: readonly Item[], weigh: (item: Item) => number): number {
  let bytes = 0;
  for (const item of items) bytes += weigh(item);
  return bytes;
}

/** Estimated bytes of the parts of a result that a session keeps for retries. */
export const resultWeights = { object: 200, jobOutcome: 64, number: 8 } as const;

/** The `resultBytes` rule of an operation whose result has a small, fixed size. */
export const noResultBytes = (): number => 0;
