import test from 'ava';
import { mergedAddCases } from './merged-add-cases.ts';

for (const { title, run } of mergedAddCases) test(title, t => t.notThrowsAsync(async () => run()));
