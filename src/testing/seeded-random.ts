import { describeValue, InvalidArgumentError } from '../common/errors/invalid-argument.ts';
import type { Random } from '../simulation/core/random.ts';

/** Random values that depend only on the seed of the run. */
export type SeededRandom = {
  /** Returns a number from 0 up to but not including 1, like `Math.random()`. */
  float(): number;
  /** Returns an integer from `min` to `max`, both inclusive. */
  integer(min: number, max: number): number;
  /** Returns true with the given probability, from 0 to 1. */
  chance(probability: number): boolean;
  /** Returns an element of an array, which must not be empty. */
  pick<const Item>(items: readonly Item[]): Item;
};

function check(isValid: boolean, call: string, values: readonly unknown[], expected: string): void {
  if (isValid) return;
  const actual = values.map(describeValue).join(', ');
  throw new InvalidArgumentError(`random.${call}: got ${actual}, expected ${expected}`);
}

export const toSeededRandom = (random: Random): SeededRandom => ({
  float: () => random.next(),
  integer(min, max) {
    const isRange = Number.isSafeInteger(min) && Number.isSafeInteger(max) && min <= max;
    check(isRange, 'integer', [min, max], 'two integers, the smaller one first');
    return min + random.below(max - min + 1);
  },
  chance(probability) {
    check(probability >= 0 && probability <= 1, 'chance', [probability], 'a number from 0 to 1');
    return random.chance(probability);
  },
  pick<Item>(items: readonly Item[]) {
    check(Array.isArray(items) && items.length > 0, 'pick', [items], 'at least one element');
    return items[random.below(items.length)] as Item;
  },
});
