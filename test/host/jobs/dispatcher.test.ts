import test from 'ava';
import { jobDispatcherCases } from './dispatcher-cases.ts';

for (const { title, run } of jobDispatcherCases)
  test(title, t => t.notThrowsAsync(async () => run()));
