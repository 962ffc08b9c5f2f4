import test from 'ava';
import { envelopeStreamCases } from './envelope-stream-cases.ts';

for (const { title, run } of envelopeStreamCases)
  test(title, t => t.notThrowsAsync(async () => run()));
