import test from 'ava';
import { appendMergerCases } from './append-merger-cases.ts';

for (const { title, run } of appendMergerCases)
  test(title, t => t.notThrowsAsync(async () => run()));
