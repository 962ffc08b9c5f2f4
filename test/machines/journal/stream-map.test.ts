import test from 'ava';
import { streamMapCases } from './stream-map-cases.ts';

for (const { title, run } of streamMapCases) test(title, t => t.notThrowsAsync(async () => run()));
