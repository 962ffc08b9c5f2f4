import test from 'ava';
import { managerCases } from './manager-cases.ts';

for (const { title, run } of managerCases) test(title, t => t.notThrowsAsync(async () => run()));
