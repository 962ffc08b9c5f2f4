import test from 'ava';
import { gapCases } from './gap-cases.ts';

for (const { title, run } of gapCases) test.serial(title, t => t.notThrowsAsync(async () => run()));
