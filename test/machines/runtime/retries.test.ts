import test from 'ava';
import { retryCases } from './retry-cases.ts';

for (const { title, run } of retryCases) test(title, t => t.notThrowsAsync(async () => run()));
