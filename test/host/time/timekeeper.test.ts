import test from 'ava';
import { clockStepCases } from './clock-step-cases.ts';
import { stallCases } from './stall-cases.ts';

for (const { title, run } of [...clockStepCases, ...stallCases])
  test(title, t => t.notThrowsAsync(async () => run()));
