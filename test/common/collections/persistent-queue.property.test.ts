import test from 'ava';
import * as fc from 'fast-check';
import { PersistentQueue } from '../../../src/common/collections/persistent-queue.ts';

const step = fc.oneof(
  { weight: 4, arbitrary: fc.record({ append: fc.integer({ min: 1, max: 700 }) }) },
  { weight: 1, arbitrary: fc.record({ dropShare: fc.double({ min: 0, max: 1.2, noNaN: true }) }) },
  { weight: 1, arbitrary: fc.record({ back: fc.nat(5) }) },
);

type Version = { readonly sequence: PersistentQueue<number>; readonly items: readonly number[] };
type Step = { append?: number; dropShare?: number; back?: number };

/** Runs the steps and returns every version. A step may branch from an older version. */
function buildVersions(plan: readonly Step[], start: number): Version[] {
  let number = 0;
  let last: Version = { sequence: PersistentQueue.emptyAt<number>(start), items: [] };
  const versions = [last];
  for (const { append = 0, dropShare = 0, back = 0 } of plan) {
    let { sequence, items } = versions.at(-1 - back) ?? last;
    const firstNumber = number;
    const newItems = Array.from({ length: append }, (_, offset) => firstNumber + offset);
    if (append % 2 === 0) sequence = sequence.withAll(newItems);
    else for (const item of newItems) sequence = sequence.with(item);
    items = [...items, ...newItems];
    number += append;
    const dropCount = Math.floor(dropShare * items.length);
    last = { sequence: sequence.from(sequence.first + dropCount), items: items.slice(dropCount) };
    versions.push(last);
  }
  return versions;
}

test('PersistentQueue matches an array under random appends and removals from the front, and earlier versions stay unchanged', async t => {
  const property = fc.property(fc.array(step, { maxLength: 12 }), fc.nat(2000), (plan, start) => {
    for (const { sequence, items } of buildVersions(plan, start)) {
      t.is(sequence.length, items.length);
      t.deepEqual([...sequence.items()], items);
      t.is(sequence.get(sequence.first - 1), undefined);
      t.is(sequence.get(sequence.end), undefined);
      t.is(sequence.get(sequence.end - 1), items.at(-1));
    }
  });
  await fc.assert(property, { numRuns: 100 });
});
