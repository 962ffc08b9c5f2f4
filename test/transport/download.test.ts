import test from 'ava';
import { downloadCases } from './download-cases.ts';

for (const { title, run } of downloadCases) test(title, t => t.notThrowsAsync(async () => run()));
