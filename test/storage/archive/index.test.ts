import test from 'ava';
import { indexCases } from './index-cases.ts';

for (const { title, run } of indexCases)
  test.serial(title, t => t.notThrowsAsync(async () => run()));
