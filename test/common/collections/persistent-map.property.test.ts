import test from 'ava';
import * as fc from 'fast-check';
import { PersistentMap } from '../../../src/common/collections/persistent-map.ts';
import { checkCounts, checkKeysBelowFirst } from '../../machines/kv/range-count-check.ts';

type Item = { readonly number: number };
type Change = { readonly key: string; readonly number: number | undefined };

const change = fc.record({
  key: fc.string({ maxLength: 2 }),
  number: fc.option(fc.nat(), { nil: undefined, freq: 2 }),
});

const applyChange = (map: PersistentMap<Item>, { key, number }: Change): PersistentMap<Item> =>
  number === undefined ? map.without(key) : map.with(key, { number });

const sorted = (model: ReadonlyMap<string, Item>): [string, Item][] =>
  [...model].sort(([a], [b]) => (a < b ? -1 : 1));

test('PersistentMap behaves like a sorted Map, and old versions never change', async t => {
  const changes = fc.array(change, { maxLength: 400, size: 'max' });
  const property = fc.property(changes, fc.string({ maxLength: 2 }), (plan, start) => {
    let map = PersistentMap.empty<Item>();
    const model = new Map<string, Item>();
    const versions: { map: PersistentMap<Item>; entries: [string, Item][] }[] = [];
    for (const [index, step] of plan.entries()) {
      map = applyChange(map, step);
      if (step.number === undefined) model.delete(step.key);
      else model.set(step.key, { number: step.number });
      if (index % 50 === 0) versions.push({ map, entries: sorted(model) });
    }
    versions.push({ map, entries: sorted(model) });
    for (const version of versions) {
      t.deepEqual([...version.map.entries()], version.entries);
      t.is(version.map.size, version.entries.length);
      t.deepEqual(
        [...version.map.entries(start)],
        version.entries.filter(([key]) => key >= start),
      );
    }
    for (const [key, item] of model) t.deepEqual(map.get(key), item);
  });
  await fc.assert(property, { numRuns: 100 });
});

test('PersistentMap.fromSorted builds a map whose entries can all be iterated in order and removed', t => {
  const entries = Array.from(
    { length: 5000 },
    (_, number) => [String(number).padStart(5, '0'), { number }] as const,
  );
  const built = PersistentMap.fromSorted(entries);
  t.is(built.size, 5000);
  t.deepEqual([...built.entries()], entries as unknown as [string, Item][]);
  let emptied = built;
  for (const [key] of entries) emptied = emptied.without(key);
  t.is(emptied.size, 0);
  t.deepEqual([...emptied.entries()], []);
});

test('PersistentMap finds keys that are inserted below the smallest key of a bulk-loaded map', t => {
  t.is(checkKeysBelowFirst(), undefined);
});

test('PersistentMap.withoutAll returns a map without the given keys and leaves the original map unchanged', async t => {
  const names = fc.uniqueArray(fc.string({ maxLength: 3 }), { maxLength: 1500, size: 'max' });
  const property = fc.property(names, fc.double({ min: 0, max: 1, noNaN: true }), (all, share) => {
    let map = PersistentMap.empty<Item>();
    for (const [number, name] of all.entries()) map = map.with(name, { number });
    const ascending = sorted(new Map([...map.entries()]));
    const isRemoved = (index: number): boolean => (index * 7919) % 1000 < share * 1000;
    const removed = ascending.filter((_, index) => isRemoved(index)).map(([name]) => name);
    const remaining = ascending.filter((_, index) => !isRemoved(index));
    const rest = map.withoutAll(removed);
    t.deepEqual([...rest.entries()], remaining);
    t.is(rest.size, remaining.length);
    t.deepEqual([...map.entries()], ascending);
    // The resulting tree must support further updates.
    const [first = 'a'] = removed;
    const reinserted = rest.with(first, { number: -1 });
    t.deepEqual(reinserted.get(first), { number: -1 });
    t.deepEqual(
      [...reinserted.withoutAll([first]).entries()],
      removed.length === 0 ? [...reinserted.without(first).entries()] : remaining,
    );
    for (const [name, item] of remaining) t.deepEqual(rest.get(name), item);
  });
  await fc.assert(property, { numRuns: 60 });
});

test('PersistentMap.withAll gives the same result as inserting the entries one by one', async t => {
  const names = fc.uniqueArray(fc.string({ maxLength: 3 }), { maxLength: 1500, size: 'max' });
  const property = fc.property(names, names, (first, second) => {
    let map = PersistentMap.empty<Item>();
    for (const [number, name] of first.entries()) map = map.with(name, { number });
    const before = [...map.entries()];
    const entries = sorted(new Map(second.map((name, number) => [name, { number: -number }])));
    const model = new Map([...before, ...entries]);
    const all = map.withAll(entries);
    t.deepEqual([...all.entries()], sorted(model));
    t.is(all.size, model.size);
    t.deepEqual([...map.entries()], before);
    const [sample = ''] = second;
    model.delete(sample);
    t.deepEqual([...all.without(sample).entries()], sorted(model));
  });
  await fc.assert(property, { numRuns: 60 });
});

test('PersistentMap matches a reference model when counting ranges and iterating in either direction', async t => {
  t.is(await checkCounts(60), undefined);
});

test('PersistentMap.differences yields exactly the entries that changed between two versions', async t => {
  const changes = fc.array(change, { maxLength: 60 });
  const names = fc.uniqueArray(fc.string({ maxLength: 2 }), { maxLength: 1500, size: 'max' });
  const property = fc.property(names, changes, (first, plan) => {
    const entries = sorted(new Map(first.map((name, number) => [name, { number }])));
    const before = PersistentMap.fromSorted(entries);
    const map = plan.reduce(applyChange, before);
    const expected = new Map<string, readonly (Item | undefined)[]>();
    for (const key of new Set([...first, ...plan.map(step => step.key)])) {
      const pair = [before.get(key), map.get(key)];
      if (pair[0] !== pair[1]) expected.set(key, pair);
    }
    const found = new Map(
      [...map.differences(before)].map(
        sample => [sample.key, [sample.before, sample.after]] as const,
      ),
    );
    t.deepEqual(sortedPairs(found), sortedPairs(expected));
  });
  await fc.assert(property, { numRuns: 60 });
});

test('PersistentMap.withoutRange returns a map without the keys in the range and leaves the original map unchanged', async t => {
  const names = fc.uniqueArray(fc.string({ maxLength: 3 }), { maxLength: 1500, size: 'max' });
  const bound = fc.string({ maxLength: 2 });
  const property = fc.property(names, bound, bound, (all, sample, other) => {
    const [start, end] = sample < other ? [sample, other] : [other, sample];
    let map = PersistentMap.empty<Item>();
    for (const [number, name] of all.entries()) map = map.with(name, { number });
    const before = [...map.entries()];
    const rest = map.withoutRange(start, end);
    const remaining = before.filter(([key]) => key < start || key >= end);
    t.deepEqual([...rest.entries()], remaining);
    t.is(rest.size, remaining.length);
    t.deepEqual([...map.entries()], before);
    const { removedEntries } = map.extract([
      '',
      ...before.map(([key]) => key).filter(key => key >= start),
    ]);
    t.deepEqual(
      removedEntries,
      before.filter(([key]) => key === '' || key >= start),
    );
    t.is(rest.with(start, { number: -1 }).get(start)?.number, -1);
  });
  await fc.assert(property, { numRuns: 60 });
});

test('PersistentMap keeps lookups and counts right through a series of bulk updates of a deep tree', async t => {
  const total = 3000;
  const toKey = (number: number): string => String(number).padStart(4, '0');
  const step = fc.record({
    type: fc.constantFrom('withAll', 'withAll', 'withoutAll', 'withoutRange', 'filter'),
    start: fc.nat(total),
    length: fc.oneof(fc.nat(40), fc.constant(total / 2)),
    stride: fc.integer({ min: 1, max: 3 }),
  });
  const property = fc.property(fc.array(step, { minLength: 10, maxLength: 10 }), steps => {
    const numbers = Array.from({ length: total }, (_, number) => number);
    const toEntries = (selection: number[]) =>
      selection.map(n => [toKey(n), { number: n }] as const);
    const model = new Set(numbers.slice(total / 2));
    let map = PersistentMap.fromSorted<Item>(toEntries([...model]));
    for (const { type, start, length, stride } of steps) {
      const isSelected = (n: number): boolean =>
        n >= start && n < start + length && (type === 'withoutRange' || n % stride === 0);
      const selection = numbers.filter(isSelected);
      map = {
        withAll: () => map.withAll(toEntries(selection)),
        withoutAll: () => map.withoutAll(selection.map(toKey)),
        withoutRange: () => map.withoutRange(toKey(start), toKey(start + length)),
        filter: () => map.filter(({ number }) => !isSelected(number)),
      }[type]();
      for (const n of selection) model[type === 'withAll' ? 'add' : 'delete'](n);
      const expected = numbers.filter(n => model.has(n));
      t.is(
        map
          .values()
          .map(({ number }) => number)
          .join(),
        expected.join(),
      );
      t.is(numbers.filter(n => map.has(toKey(n))).join(), expected.join());
      t.is(map.count(toKey(start)), expected.filter(n => n >= start).length);
    }
  });
  await fc.assert(property, { numRuns: 12 });
});

const sortedPairs = <Value>(pairs: ReadonlyMap<string, Value>): [string, Value][] =>
  [...pairs].sort(([a], [b]) => (a < b ? -1 : 1));
