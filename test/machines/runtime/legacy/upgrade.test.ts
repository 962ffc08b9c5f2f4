import test from 'ava';
import { legacyCases } from './upgrade-cases.ts';

for (const { title, run } of legacyCases) test(title, t => t.notThrowsAsync(async () => run()));
