import test from 'ava';
import { leaseManagerCases } from './lease-manager-cases.ts';

for (const { title, run } of leaseManagerCases)
  test(title, t => t.notThrowsAsync(async () => run()));
