import test from 'ava';
import { lastCopyCases } from './last-copy-cases.ts';

for (const { title, run } of lastCopyCases) test(title, t => t.notThrowsAsync(async () => run()));
