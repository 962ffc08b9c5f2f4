import test from 'ava';
import { leaseCases } from './lease-cases.ts';

for (const { title, run } of leaseCases) test(title, t => t.notThrowsAsync(async () => run()));
