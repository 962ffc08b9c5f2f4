import test from 'ava';
import { watchCases } from './watch-cases.ts';

for (const { title, run } of watchCases) test(title, t => t.notThrowsAsync(async () => run()));
