import test from 'ava';
import { lifecycleCases } from './lifecycle-cases.ts';

for (const { title, run } of lifecycleCases) {
  test(title, t => t.notThrowsAsync(async () => run()));
}
