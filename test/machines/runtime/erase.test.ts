import test from 'ava';
import { eraseCases } from './erase-cases.ts';

for (const { title, run } of eraseCases) test(title, t => t.notThrowsAsync(async () => run()));
