import test from 'ava';
import { replacementCases } from './replacement-cases.ts';

for (const { title, run } of replacementCases)
  test(title, t => t.notThrowsAsync(async () => run()));
