import test from 'ava';
import { memoryAdmissionCases } from './memory-admission-cases.ts';

for (const { title, run } of memoryAdmissionCases)
  test(title, t => t.notThrowsAsync(async () => run()));
