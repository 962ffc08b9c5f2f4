import test from 'ava';
import { leaseKeeperCases } from './lease-manager-cases.ts';

for (const { title, play } of leaseKeeperCases)
  test(title, t => t.notThrowsAsync(async () => play()));
