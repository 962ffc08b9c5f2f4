import test from 'ava';
import { retentionCases } from './retention-cases.ts';

for (const { title, run } of retentionCases) test(title, t => t.notThrowsAsync(async () => run()));
