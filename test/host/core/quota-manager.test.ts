import test from 'ava';
import { quotaManagerCases } from './quota-manager-cases.ts';

for (const { title, play } of quotaManagerCases)
  test(title, t => t.notThrowsAsync(async () => play()));
