import test from 'ava';
import * as fc from 'fast-check';
import { BatchTable, type JournalBatch } from '../../../src/machines/journal/batch-table.ts';

const step = fc.record({
  count: fc.integer({ min: 1, max: 60 }),
  /** Size of the ID space. A small one causes IDs to be reused. */
  ids: fc.constantFrom(3, 40, 100_000),
  isCapture: fc.constantFrom(false, false, true),
});

test('BatchTable finds recent journal appends by batch ID and evicts the oldest beyond its capacity, also after a snapshot restore', async t => {
  const plans = fc.array(step, { maxLength: 30, size: 'max' });
  const property = fc.property(plans, fc.constantFrom(1, 50, 3000), (steps, rowsMax) => {
    let table = new BatchTable(rowsMax);
    const allBatches: { readonly id: string; readonly batch: JournalBatch }[] = [];
    for (const { count, ids, isCapture } of steps) {
      for (let n = 0; n < count; n += 1) {
        const first = allBatches.length + 1;
        const id = `batch ${(first * 7919) % ids}`;
        const batch = { first, last: first, term: 1, index: first };
        table.set(id, batch);
        allBatches.push({ id, batch });
      }
      if (!isCapture) continue;
      const captured = table.capture();
      table.set('later', { first: 1, last: 1, term: 1, index: 1 });
      table = new BatchTable(rowsMax);
      for (const { id, batch } of captured) table.add(id, batch);
    }
    const retainedBatches = new Map(allBatches.slice(-rowsMax).map(({ id, batch }) => [id, batch]));
    t.is(table.size, Math.min(allBatches.length, rowsMax));
    for (const { id } of allBatches) t.deepEqual(table.get(id), retainedBatches.get(id));
    t.is(table.get('later'), undefined);
  });
  await fc.assert(property, { numRuns: 100 });
});
