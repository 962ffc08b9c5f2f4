import test from 'ava';
import { slownessCases } from './slowness-cases.ts';

for (const { title, run } of slownessCases)
  test.serial(title, t => t.notThrowsAsync(async () => run()));
