import test from 'ava';
import { midEntryCases } from './mid-entry-cases.ts';

for (const { title, run } of midEntryCases)
  test.serial(title, t => t.notThrowsAsync(async () => run()));
