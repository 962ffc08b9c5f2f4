import test from 'ava';
import { divergenceCases } from './divergence-cases.ts';

for (const { title, run } of divergenceCases) {
  test(title, t => t.notThrowsAsync(async () => await run()));
}
