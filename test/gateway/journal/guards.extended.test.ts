import test from 'ava';
import { guardCases } from './guard-cases.ts';

for (const { title, run } of guardCases)
  test.serial(title, t => t.notThrowsAsync(async () => run()));
