import test from 'ava';
import { wholeReadCases } from './whole-read-cases.ts';

for (const { title, run } of wholeReadCases)
  test.serial(title, t => t.notThrowsAsync(async () => run()));
