import test from 'ava';
import { quotaManagerCases } from './quota-manager-cases.ts';

for (const { title, run } of quotaManagerCases)
  test(title, t => t.notThrowsAsync(async () => run()));
