import test from 'ava';
import { bullmqCases } from './bullmq-cases.ts';
import { robustnessCases } from './robustness-cases.ts';

for (const { title, run } of [...bullmqCases, ...robustnessCases])
  test(title, t => t.notThrowsAsync(async () => run()));
