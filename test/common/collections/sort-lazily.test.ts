import test from 'ava';
import * as fc from 'fast-check';
import { sortLazily } from '../../../src/common/collections/sort-lazily.ts';
import { runToEnd } from '../../../src/common/steps.ts';

test('sortLazily yields the order of Array.sort', async t => {
  const property = fc.property(fc.array(fc.nat(20), { maxLength: 40 }), numbers => {
    t.deepEqual(
      [...runToEnd(sortLazily([...numbers], (a, b) => a < b))],
      numbers.toSorted((a, b) => a - b),
    );
  });
  await fc.assert(property, { seed: 1 });
});

test('the first page of 10,000 items costs at most three comparisons per item, in any order', t => {
  for (const step of [1, -1, 7919]) {
    let comparisonCount = 0;
    const numbers = Array.from({ length: 10_000 }, (_, index) => (index * step) % 10_007);
    const sorted = runToEnd(
      sortLazily(numbers, (a, b) => {
        comparisonCount += 1;
        return a < b;
      }),
    );
    for (let count = 0; count < 100; count += 1) sorted.next();
    t.true(comparisonCount < 30_000);
  }
});
