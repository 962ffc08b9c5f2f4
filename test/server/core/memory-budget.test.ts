import test from 'ava';
import { mebibyte } from '../../../src/common/types.ts';
import {
  memoryBudgetBytes,
  memoryWarnings,
  tailBudgetBytes,
} from '../../../src/server/core/memory-budget.ts';

const limits = { tailMaxBytes: 8 * mebibyte };
const large = { heapLimitBytes: 4096 * mebibyte, nodeFlags: '', systemBytes: 65_536 * mebibyte };
const small = { ...large, nodeFlags: '--max-old-space-size=512 --max_old_space_size=128' };

test('the default memory budget is derived from the heap limit and the container’s memory limit', t => {
  t.is(memoryBudgetBytes(limits, large), 1024 * mebibyte);
  t.is(memoryBudgetBytes(limits, small), 32 * mebibyte);
  t.is(memoryBudgetBytes(limits, { ...large, systemBytes: 512 * mebibyte }), 64 * mebibyte);
});

test('a configured memory quota is used, with a warning if the process has too little memory for it', t => {
  const configured = { ...limits, memoryQuotaBytes: 100 * mebibyte };
  t.is(memoryBudgetBytes(configured, small), 100 * mebibyte);
  t.is(memoryWarnings(configured, small).length, 1);
  t.deepEqual(memoryWarnings(configured, large), []);
});

test('the in-memory log tail gets a lower size limit on a small heap', t => {
  t.is(tailBudgetBytes(limits, large), 8 * mebibyte);
  t.is(tailBudgetBytes(limits, small), mebibyte);
});
