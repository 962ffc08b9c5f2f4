import test from 'ava';
import { spareCapacityCases } from './spare-capacity-cases.ts';

for (const { title, run } of spareCapacityCases)
  test.serial(title, t => t.notThrowsAsync(async () => run()));
