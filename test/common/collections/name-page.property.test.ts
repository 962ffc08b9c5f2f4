import assert from 'node:assert/strict';
import test from 'ava';
import * as fc from 'fast-check';
import { selectNamePage } from '../../../src/common/collections/name-page.ts';

test('a page of names equals a slice of the sorted distinct names', async t => {
  const name = fc.string({ maxLength: 2 });
  const names = fc.array(name, { maxLength: 200, size: 'max' });
  const property = fc.property(
    names,
    name,
    fc.integer({ min: 1, max: 20 }),
    (all, start, limit) => {
      const sorted = [...new Set(all)]
        .filter(item => item >= start)
        .sort((a, b) => (a < b ? -1 : 1));
      assert.deepEqual(selectNamePage(all, { start, limit }), {
        names: sorted.slice(0, limit),
        next: sorted[limit],
      });
    },
  );
  await t.notThrowsAsync(fc.assert(property, { seed: 1 }));
});
