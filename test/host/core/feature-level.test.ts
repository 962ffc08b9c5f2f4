import test from 'ava';
import { featureLevelCases } from './feature-level-cases.ts';

for (const { title, run } of featureLevelCases)
  test(title, t => t.notThrowsAsync(async () => run()));
