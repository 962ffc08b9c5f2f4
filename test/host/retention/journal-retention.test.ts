import test from 'ava';
import { retentionCases } from './retention-cases.ts';
import { trimCases } from './trim-cases.ts';

for (const { title, run } of [...retentionCases, ...trimCases])
  test(title, t => t.notThrowsAsync(async () => run()));
