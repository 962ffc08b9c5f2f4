import test from 'ava';
import { smallDiskCases } from './small-disk-cases.ts';

for (const { title, run } of smallDiskCases)
  test.serial(title, t => t.notThrowsAsync(async () => run()));
