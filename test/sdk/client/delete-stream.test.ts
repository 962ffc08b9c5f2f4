import test from 'ava';
import { deleteStreamCases } from './delete-stream-cases.ts';

for (const { title, run } of deleteStreamCases)
  test.serial(title, t => t.notThrowsAsync(async () => run()));
