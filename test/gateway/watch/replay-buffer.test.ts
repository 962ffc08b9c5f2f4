import test from 'ava';
import { replayBufferCases } from './replay-buffer-cases.ts';

for (const { title, run } of replayBufferCases)
  test(title, t => t.notThrowsAsync(async () => run()));
