import test from 'ava';
import { blockCases } from './block-cases.ts';

for (const { title, run } of blockCases)
  test.serial(title, t => t.notThrowsAsync(async () => run()));
