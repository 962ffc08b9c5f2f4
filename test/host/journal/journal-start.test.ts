import test from 'ava';
import { journalStartCases } from './journal-start-cases.ts';

for (const { title, run } of journalStartCases)
  test(title, t => t.notThrowsAsync(async () => run()));
