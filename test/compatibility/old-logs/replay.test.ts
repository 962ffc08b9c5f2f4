import test from 'ava';
import { replayCases } from './replay-cases.ts';

for (const { title, run } of replayCases) test(title, t => t.notThrowsAsync(async () => run()));
