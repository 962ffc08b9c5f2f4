import test from 'ava';
import { consumerCases } from './consumer-cases.ts';
import { nearestCases } from './nearest-cases.ts';
import { pageCases } from './page-cases.ts';

for (const { title, run } of [...nearestCases, ...pageCases, ...consumerCases])
  test.serial(title, t => t.notThrowsAsync(async () => run()));
