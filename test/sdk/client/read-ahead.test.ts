import test from 'ava';
import { readAheadCases } from './read-ahead-cases.ts';

for (const { title, run } of readAheadCases)
  test.serial(title, t => t.notThrowsAsync(async () => run()));
