import test from 'ava';
import { continuousBackupCases } from './cases.ts';

for (const { title, run } of continuousBackupCases)
  test.serial(title, t => t.notThrowsAsync(async () => run()));
