import test from 'ava';
import fc from 'fast-check';
import { Alarms } from '../../../src/common/collections/indexed-heap.ts';
import { NumberedMap } from '../../../src/common/collections/radix-map.ts';

/** Dense keys, sparse keys, and keys at which the tree gains a level. */
const number = fc.oneof(
  fc.nat({ max: 200 }),
  fc.constantFrom(63, 64, 4095, 4096, 262_144, 2 ** 31, 2 ** 32 + 1, 2 ** 48, 2 ** 53 - 1),
  fc.maxSafeNat(),
);
const step = fc.record({ number, item: fc.option(fc.nat(), { nil: undefined }) });
const sorted = (map: ReadonlyMap<number, number>) => [...map].sort(([a], [b]) => a - b);

test('RadixMap behaves like a Map sorted by key', t => {
  const property = fc.property(fc.array(step, { maxLength: 100 }), number, (steps, from) => {
    const map = new NumberedMap<number>();
    const naive = new Map<number, number>();
    for (const { number, item } of steps) {
      if (item === undefined) {
        map.delete(number);
        naive.delete(number);
      } else {
        map.set(number, item);
        naive.set(number, item);
      }
      t.deepEqual(map.first, sorted(naive)[0]);
    }
    t.is(map.size, naive.size);
    for (const { number } of steps) t.is(map.get(number), naive.get(number));
    t.deepEqual([...map.entries()], sorted(naive));
    const behind = sorted(naive).filter(([other]) => other >= from);
    t.deepEqual([...map.entries(from)], behind);
  });
  fc.assert(property, { numRuns: 300, includeErrorInReport: true });
});

test('a snapshot is unaffected by later changes', t => {
  const steps = fc.array(step, { maxLength: 40 });
  const property = fc.property(fc.array(steps, { maxLength: 6 }), rounds => {
    const map = new NumberedMap<number>();
    const held: [Iterable<unknown>, unknown][] = [];
    for (const round of rounds) {
      for (const { number, item } of round) {
        if (item === undefined) map.delete(number);
        else map.set(number, item);
      }
      held.push([map.hold(), [...map.entries()]]);
    }
    for (const [seen, right] of held) t.deepEqual([...seen], right);
  });
  fc.assert(property, { numRuns: 300, includeErrorInReport: true });
});

test('alarms are ordered by time, with ties broken by number', t => {
  const set = fc.record({
    number: fc.nat({ max: 30 }),
    atMs: fc.option(fc.nat({ max: 20 }), { nil: undefined }),
  });
  const property = fc.property(fc.array(set, { maxLength: 100 }), sets => {
    const alarms = new Alarms();
    const naive = new Map<number, number>();
    const next = () => [...naive].sort(([a, atA], [b, atB]) => atA - atB || a - b)[0];
    for (const { number, atMs } of sets) {
      alarms.set(number, atMs);
      if (atMs === undefined) naive.delete(number);
      else naive.set(number, atMs);
      t.deepEqual([alarms.first, alarms.firstMs], next() ?? [undefined, undefined]);
    }
    t.is(alarms.size, naive.size);
    for (let first = next(); first !== undefined; first = next()) {
      t.deepEqual([alarms.first, alarms.firstMs], first);
      alarms.set(first[0], undefined);
      naive.delete(first[0]);
    }
  });
  fc.assert(property, { numRuns: 300, includeErrorInReport: true });
});
