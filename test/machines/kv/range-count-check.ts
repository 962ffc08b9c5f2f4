import assert from 'node:assert/strict';
import * as fc from 'fast-check';
import { PersistentMap } from '../../../src/common/collections/persistent-map.ts';
import { runProperty } from '../../fixtures/run-property.ts';

const names = fc.uniqueArray(fc.string({ maxLength: 3 }), { maxLength: 1500, size: 'max' });
const bound = fc.string({ maxLength: 3 });

/** Checks PersistentMap's range counts and range iteration against a linear scan. */
export function checkCounts(numRuns: number): Promise<string | undefined> {
  const property = fc.property(names, names, bound, bound, (added, removed, start, end) => {
    let map = PersistentMap.empty<object>();
    for (const [number, name] of added.entries()) map = map.with(name, { number });
    for (const name of removed) map = map.without(name);
    const entries = [...map.entries()];
    const within = entries.filter(([key]) => key >= start && key < end);
    assert.equal(map.size, entries.length);
    assert.equal(map.count(start, end), within.length);
    assert.deepEqual(
      map.valuesIn(start, end),
      within.map(([, value]) => value),
    );
    assert.equal(map.count(start), entries.filter(([key]) => key >= start).length);
    const below = entries.filter(([key]) => key < end);
    assert.deepEqual([...map.entriesBefore()], entries.toReversed());
    assert.deepEqual([...map.entriesBefore(end)], below.toReversed());
  });
  return runProperty(property, numRuns);
}

/**
 * Inserts keys below the first key of a bulk-loaded map, as writes after a restart can, until nodes
 * split on two levels. Returns the first key that a lookup misses.
 */
export function checkKeysBelowFirst(): string | undefined {
  const createKeys = (prefix: string): string[] =>
    Array.from({ length: 1500 }, (_, number) => `${prefix}${String(number).padStart(4, '0')}`);
  let map = PersistentMap.fromSorted(createKeys('m').map(key => [key, {}] as const));
  const newKeys = createKeys('a');
  for (const key of newKeys) {
    map = map.with(key, {});
    if (!map.has(key)) return `${key} is missing`;
  }
  const missingKey = newKeys.find(key => !map.has(key));
  return missingKey && `${missingKey} is missing`;
}
