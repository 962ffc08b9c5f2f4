import test from 'ava';
import { checkIndexedReads } from './index-scenario.ts';

test('indexed reads equal a scan, through merges, trims, restarts, power losses and damage', t =>
  t.notThrowsAsync(async () => {
    for (let seed = 1; seed <= 2 * Number(process.env['FUZZ_SCALE'] ?? 1); seed += 1)
      await checkIndexedReads(seed);
  }));
