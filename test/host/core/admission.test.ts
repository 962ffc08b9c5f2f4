import test from 'ava';
import { admissionCases } from './admission-cases.ts';

for (const { title, run } of admissionCases) test(title, t => t.notThrowsAsync(async () => run()));
