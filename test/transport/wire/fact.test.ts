import test from 'ava';
import { factCases } from './fact-cases.ts';

for (const { title, run } of factCases) test(title, t => t.notThrows(run));
