import test from 'ava';
import { replacementCases } from './replacement-cases.ts';

for (const { title, run } of replacementCases)
  test.serial(title, t => t.notThrowsAsync(async () => run()));
