import test from 'ava';
import { upgradingCases } from './upgrading-cases.ts';

for (const { title, run } of upgradingCases) test(title, t => t.notThrowsAsync(async () => run()));
