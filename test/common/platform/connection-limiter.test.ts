import test from 'ava';
import { connectionCases } from './connection-cases.ts';

for (const { title, run } of connectionCases)
  test.serial(title, t => t.notThrowsAsync(async () => run()));
