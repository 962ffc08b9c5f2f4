import test from 'ava';
import { spreadCases } from './spread-cases.ts';

for (const { title, run } of spreadCases) test(title, t => t.notThrowsAsync(async () => run()));
