import test from 'ava';
import { mebibyte } from '../../../src/common/types.ts';
import {
  memoryBudgetBytes,
  memoryWarnings,
  tailBudgetBytes,
} from '../../../src/server/core/memory-budget.ts';

const limits = { tailMaxBytes: 8 * mebibyte };
const largeHeap = {
  heapLimitBytes: 4096 * mebibyte,
  nodeFlags: '',
  systemBytes: 65_536 * mebibyte,
};
const smallHeap = { ...largeHeap, nodeFlags: '--max-old-space-size=512 --max_old_space_size=128' };

test('the default memory budget is derived from the heap limit and the container’s memory limit', t => {
  t.is(memoryBudgetBytes(limits, largeHeap), 1024 * mebibyte);
  t.is(memoryBudgetBytes(limits, smallHeap), 32 * mebibyte);
  t.is(memoryBudgetBytes(limits, { ...largeHeap, systemBytes: 512 * mebibyte }), 64 * mebibyte);
});

test('memoryQuotaBytes overrides the default memory budget, and causes a warning if the heap is too small for it', t => {
  const limitsWithQuota = { ...limits, memoryQuotaBytes: 100 * mebibyte };
  t.is(memoryBudgetBytes(limitsWithQuota, smallHeap), 100 * mebibyte);
  t.is(memoryWarnings(limitsWithQuota, smallHeap).length, 1);
  t.deepEqual(memoryWarnings(limitsWithQuota, largeHeap), []);
});

test('tailBudgetBytes shrinks the cache of recent log entries from 8 MiB to 1 MiB when the heap is limited to 128 MiB', t => {
  t.is(tailBudgetBytes(limits, largeHeap), 8 * mebibyte);
  t.is(tailBudgetBytes(limits, smallHeap), mebibyte);
});
