import test from 'ava';
import { handOverCases } from './hand-over-cases.ts';

for (const { title, run } of handOverCases)
  test.serial(title, t => t.notThrowsAsync(async () => run()));
