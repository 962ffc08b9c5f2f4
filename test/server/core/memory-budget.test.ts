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

test('a configured memory quota is used, with a warning if the process has too little memory for it', t => {
  const limitsWithQuota = { ...limits, memoryQuotaBytes: 100 * mebibyte };
  t.is(memoryBudgetBytes(limitsWithQuota, smallHeap), 100 * mebibyte);
  t.is(memoryWarnings(limitsWithQuota, smallHeap).length, 1);
  t.deepEqual(memoryWarnings(limitsWithQuota, largeHeap), []);
});

test('the in-memory log tail gets a lower size limit on a small heap', t => {
  t.is(tailBudgetBytes(limits, largeHeap), 8 * mebibyte);
  t.is(tailBudgetBytes(limits, smallHeap), mebibyte);
});
