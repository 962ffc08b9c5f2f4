import test from 'ava';
import { damagedRangeCases } from './damaged-range-cases.ts';

for (const { title, run } of damagedRangeCases)
  test.serial(title, t => t.notThrowsAsync(async () => run()));
