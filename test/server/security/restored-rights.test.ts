import test from 'ava';
import { restoredRightsCases } from './restored-rights-cases.ts';

for (const { title, run } of restoredRightsCases) {
  test(title, t => t.notThrowsAsync(async () => run()));
}
