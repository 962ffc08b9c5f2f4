import test from 'ava';
import { zoneCases } from './zone-cases.ts';

for (const { title, run } of zoneCases)
  test.serial(title, t => t.notThrowsAsync(async () => run()));
