import test from 'ava';
import { updateCases } from './update-cases.ts';

for (const { title, run } of updateCases) test(title, t => t.notThrowsAsync(async () => run()));
