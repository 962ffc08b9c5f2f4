import test from 'ava';
import { proposeWriteCases } from './propose-writes-cases.ts';

for (const { title, run } of proposeWriteCases)
  test.serial(title, t => t.notThrowsAsync(async () => run()));
