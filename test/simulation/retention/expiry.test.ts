import test from 'ava';
import { expiryCases } from './expiry-cases.ts';

for (const { title, run } of expiryCases)
  test.serial(title, t => t.notThrowsAsync(async () => run()));
