import test from 'ava';
import { successorCases } from './successor-cases.ts';

for (const { title, run } of successorCases) {
  test(title, t => t.notThrowsAsync(async () => run()));
}
