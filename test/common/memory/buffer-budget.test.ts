import test from 'ava';
import { bufferBudgetCases } from './buffer-budget-cases.ts';

for (const { title, run } of bufferBudgetCases)
  test.serial(title, t => t.notThrowsAsync(async () => run()));
