import test from 'ava';
import { groupCases } from './group-cases.ts';

for (const { title, run } of groupCases) test(title, t => t.notThrowsAsync(async () => run()));
