import test from 'ava';
import { relayCases } from './relay-cases.ts';

for (const { title, run } of relayCases)
  test.serial(title, t => t.notThrowsAsync(async () => run()));
