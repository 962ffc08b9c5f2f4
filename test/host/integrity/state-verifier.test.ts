import test from 'ava';
import { hashCases } from './hash-cases.ts';
import { verifierCases } from './verifier-cases.ts';

for (const { title, run } of [...hashCases, ...verifierCases])
  test(title, t => t.notThrowsAsync(async () => run()));
