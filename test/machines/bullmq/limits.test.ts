import test from 'ava';
import { backlogCases } from './backlog-cases.ts';
import { mixedCases } from './mixed-cases.ts';
import { outcomeCases } from './outcome-cases.ts';

for (const { title, run } of [...outcomeCases, ...backlogCases, ...mixedCases])
  test(title, t => t.notThrowsAsync(async () => run()));
