import test from 'ava';
import { fullDiskCases } from './full-disk-cases.ts';

for (const { title, run } of fullDiskCases)
  test.serial(title, t => t.notThrowsAsync(async () => run()));
