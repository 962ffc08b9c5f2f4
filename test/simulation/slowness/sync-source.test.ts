import test from 'ava';
import { syncSourceCases } from './sync-source-cases.ts';

for (const { title, run } of syncSourceCases)
  test.serial(title, t => t.notThrowsAsync(async () => run()));
