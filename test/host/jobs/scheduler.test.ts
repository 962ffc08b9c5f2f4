import test from 'ava';
import { schedulerCases } from './scheduler-cases.ts';

for (const { title, run } of schedulerCases) test(title, t => t.notThrowsAsync(async () => run()));
