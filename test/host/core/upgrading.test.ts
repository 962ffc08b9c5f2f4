import test from 'ava';
import { upgradingCases } from './upgrading-cases.ts';

for (const { title, play } of upgradingCases)
  test(title, t => t.notThrowsAsync(async () => play()));
