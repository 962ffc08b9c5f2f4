import test from 'ava';
import { skippedNumberCases } from './skipped-number-cases.ts';

for (const { title, run } of skippedNumberCases)
  test(title, t => t.notThrowsAsync(async () => run()));
