import test from 'ava';
import { backupGrantCases } from './backup-grant-cases.ts';

for (const { title, run } of backupGrantCases) {
  test(title, t => t.notThrowsAsync(async () => run()));
}
