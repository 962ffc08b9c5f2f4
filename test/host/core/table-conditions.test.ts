import test from 'ava';
import { tableCases } from './table-cases.ts';

for (const { title, run } of tableCases)
  test.serial(title, t => t.notThrowsAsync(async () => run()));
