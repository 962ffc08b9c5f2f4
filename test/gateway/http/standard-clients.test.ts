import test from 'ava';
import { standardClientCases } from './standard-client-cases.ts';

for (const { title, run } of standardClientCases)
  test(title, t => t.notThrowsAsync(async () => run()));
