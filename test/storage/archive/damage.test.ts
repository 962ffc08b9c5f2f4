import test from 'ava';
import { damageCases } from './damage-cases.ts';

for (const { title, run } of damageCases)
  test.serial(title, t => t.notThrowsAsync(async () => run()));
