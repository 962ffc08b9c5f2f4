import test from 'ava';
import { checkSteps } from './jobs-check.ts';
import { stepCases } from './step-cases.ts';

test('steps and messages match their reference model under random operations, snapshot restores and aborted transactions', t => {
  t.is(checkSteps(40), undefined);
});

for (const { title, run } of stepCases) test(title, t => t.notThrowsAsync(async () => run()));
