import test from 'ava';
import { reconnectCases } from './reconnect-cases.ts';

for (const { title, run } of reconnectCases) test(title, t => t.notThrowsAsync(async () => run()));
