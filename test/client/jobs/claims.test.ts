import test from 'ava';
import { jobClaimsCases } from './claims-cases.ts';

for (const { title, run } of jobClaimsCases) test(title, t => t.notThrowsAsync(async () => run()));
