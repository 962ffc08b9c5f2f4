import test from 'ava';
import { overtakingCases } from './overtaking-cases.ts';

for (const { title, run } of overtakingCases)
  test.serial(title, t => t.notThrowsAsync(async () => run()));
