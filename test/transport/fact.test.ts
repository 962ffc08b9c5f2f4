import test from 'ava';
import { factCases } from './fact-cases.ts';

for (const { title, play } of factCases) test(title, t => t.notThrows(play));
