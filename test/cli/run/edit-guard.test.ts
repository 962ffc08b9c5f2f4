import test from 'ava';
import { editGuardCases } from './edit-guard-cases.ts';

for (const { title, run } of editGuardCases) test(title, t => t.notThrowsAsync(async () => run()));
