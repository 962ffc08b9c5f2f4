import test from 'ava';
import * as fc from 'fast-check';
import { IndexedHeap } from '../../../src/common/collections/indexed-heap.ts';
import { RadixMap } from '../../../src/common/collections/radix-map.ts';

/** Dense keys, sparse keys, and keys at which the tree gains a level. */
const number = fc.oneof(
  fc.nat({ max: 200 }),
  fc.constantFrom(63, 64, 4095, 4096, 262_144, 2 ** 31, 2 ** 32 + 1, 2 ** 48, 2 ** 53 - 1),
  fc.maxSafeNat(),
);
const step = fc.record({ number, item: fc.option(fc.nat(), { nil: undefined }) });
const sorted = (map: ReadonlyMap<number, number>) => [...map].sort(([a], [b]) => a - b);

test('RadixMap returns the same entries as a Map sorted by key after random sets and deletes', async t => {
  const property = fc.property(fc.array(step, { maxLength: 100 }), number, (steps, from) => {
    const map = new RadixMap<number>();
    const model = new Map<number, number>();
    for (const { number, item } of steps) {
      if (item === undefined) {
        map.delete(number);
        model.delete(number);
      } else {
        map.set(number, item);
        model.set(number, item);
      }
      t.deepEqual(map.first, sorted(model)[0]);
    }
    t.is(map.size, model.size);
    for (const { number } of steps) t.is(map.get(number), model.get(number));
    t.deepEqual([...map.entries()], sorted(model));
    const tail = sorted(model).filter(([other]) => other >= from);
    t.deepEqual([...map.entries(from)], tail);
  });
  await fc.assert(property, { numRuns: 300 });
});

test('a RadixMap snapshot is unaffected by later changes to the map', async t => {
  const steps = fc.array(step, { maxLength: 40 });
  const property = fc.property(fc.array(steps, { maxLength: 6 }), rounds => {
    const map = new RadixMap<number>();
    const snapshots: [Iterable<unknown>, unknown][] = [];
    for (const round of rounds) {
      for (const { number, item } of round) {
        if (item === undefined) map.delete(number);
        else map.set(number, item);
      }
      snapshots.push([map.snapshot(), [...map.entries()]]);
    }
    for (const [actual, expected] of snapshots) t.deepEqual([...actual], expected);
  });
  await fc.assert(property, { numRuns: 300 });
});

test('IndexedHeap orders its items by due time, and breaks ties by item number', async t => {
  const updateArbitrary = fc.record({
    number: fc.nat({ max: 30 }),
    atMs: fc.option(fc.nat({ max: 20 }), { nil: undefined }),
  });
  const property = fc.property(fc.array(updateArbitrary, { maxLength: 100 }), updates => {
    const heap = new IndexedHeap();
    const model = new Map<number, number>();
    const next = () => [...model].sort(([a, atA], [b, atB]) => atA - atB || a - b)[0];
    for (const { number, atMs } of updates) {
      heap.set(number, atMs);
      if (atMs === undefined) model.delete(number);
      else model.set(number, atMs);
      t.deepEqual([heap.first, heap.firstMs], next() ?? [undefined, undefined]);
    }
    t.is(heap.size, model.size);
    for (let first = next(); first !== undefined; first = next()) {
      t.deepEqual([heap.first, heap.firstMs], first);
      heap.set(first[0], undefined);
      model.delete(first[0]);
    }
  });
  await fc.assert(property, { numRuns: 300 });
});
