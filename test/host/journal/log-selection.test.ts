import test from 'ava';
import { logSelectionCases } from './log-selection-cases.ts';

for (const { title, run } of logSelectionCases)
  test(title, t => t.notThrowsAsync(async () => run()));
