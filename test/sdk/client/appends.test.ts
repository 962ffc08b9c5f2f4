import test from 'ava';
import { appendCases } from './append-cases.ts';

for (const { title, run } of appendCases) test(title, t => t.notThrowsAsync(async () => run()));
