import test from 'ava';
import { consumerCases } from './consumer-cases.ts';

for (const { title, run } of consumerCases) test(title, t => t.notThrowsAsync(async () => run()));
