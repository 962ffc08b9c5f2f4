import test from 'ava';
import { readerSeeds } from './reader-seeds.ts';

for (const { title, run } of readerSeeds)
  test.serial(title, t => t.notThrowsAsync(async () => run()));
