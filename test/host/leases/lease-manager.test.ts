import test from 'ava';
import { leaseManagerCases } from './lease-manager-cases.ts';
import { longEntryCases } from './long-entry-cases.ts';

for (const { title, run } of [...leaseManagerCases, ...longEntryCases])
  test(title, t => t.notThrowsAsync(async () => run()));
