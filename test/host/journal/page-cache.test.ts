import test from 'ava';
import { pageCacheCases } from './page-cache-cases.ts';

for (const { title, run } of pageCacheCases) test(title, t => t.notThrowsAsync(async () => run()));
