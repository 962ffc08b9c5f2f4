import test from 'ava';
import { revocationCases } from './revocation-cases.ts';

for (const { title, run } of revocationCases) {
  test(title, t => t.notThrowsAsync(async () => run()));
}
