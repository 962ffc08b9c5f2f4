import test from 'ava';
import { quotaCases } from './quota-cases.ts';

for (const { title, run } of quotaCases) test(title, t => t.notThrowsAsync(async () => run()));
