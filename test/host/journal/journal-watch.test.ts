import test from 'ava';
import { journalWatchCases } from './journal-watch-cases.ts';

for (const { title, run } of journalWatchCases)
  test(title, t => t.notThrowsAsync(async () => run()));
