import test from 'ava';
import { laterHoleCases } from './later-hole-cases.ts';

for (const { title, run } of laterHoleCases) test(title, t => t.notThrowsAsync(async () => run()));
