import test from 'ava';
import { lostRangeCases } from './lost-range-cases.ts';

for (const { title, run } of lostRangeCases) test(title, t => t.notThrowsAsync(async () => run()));
