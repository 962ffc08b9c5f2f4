import test from 'ava';
import { quotaCases } from './quota-cases.ts';

for (const { title, play } of quotaCases) test(title, t => t.notThrowsAsync(async () => play()));
