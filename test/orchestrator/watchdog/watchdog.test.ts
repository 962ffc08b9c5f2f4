import test from 'ava';
import { watchdogCases } from './watchdog-cases.ts';

for (const { title, run } of watchdogCases) test(title, t => t.notThrowsAsync(async () => run()));
