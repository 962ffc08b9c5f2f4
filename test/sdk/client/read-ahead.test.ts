import test from 'ava';
import { readAheadCases } from './read-ahead-cases.ts';
import { splitAppendCases } from './split-append-cases.ts';

for (const { title, run } of [...readAheadCases, ...splitAppendCases])
  test.serial(title, t => t.notThrowsAsync(async () => run()));
