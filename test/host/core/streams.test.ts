import test from 'ava';
import { streamCases } from './stream-cases.ts';

for (const { title, run } of streamCases) test(title, t => t.notThrowsAsync(async () => run()));
