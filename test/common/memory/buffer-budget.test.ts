import test from 'ava';
import { bufferBudgetCases } from './buffer-budget-cases.ts';
import { readPacingCases } from './read-pacing-cases.ts';

for (const { title, run } of [...bufferBudgetCases, ...readPacingCases])
  test.serial(title, t => t.notThrowsAsync(async () => run()));
