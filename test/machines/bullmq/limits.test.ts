import test from 'ava';
import { backlogCases } from './backlog-cases.ts';
import { mixedCases } from './mixed-cases.ts';
import { outcomeCases } from './outcome-cases.ts';
import { sharedRuleCases } from './shared-rule-cases.ts';

for (const { title, run } of [...outcomeCases, ...backlogCases, ...mixedCases, ...sharedRuleCases])
  test(title, t => t.notThrowsAsync(async () => run()));
