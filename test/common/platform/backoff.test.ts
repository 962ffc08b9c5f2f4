import test from 'ava';
import { Backoff, computeBackoffMs } from '../../../src/common/platform/backoff.ts';

test('Backoff doubles its delay up to the limit, and jitter shortens each by at most half', t => {
  const backoff = new Backoff({ firstMs: 100, maxMs: 1000 });
  for (const limitMs of [100, 200, 400, 800, 1000, 1000]) {
    const delayMs = backoff.nextMs();
    t.true(delayMs >= limitMs / 2 && delayMs <= limitMs, `${delayMs} for ${limitMs}`);
  }
});

test('computeBackoffMs varies, and stays within the limit after any number of retries', t => {
  const delaysMs = Array.from({ length: 100 }, () => computeBackoffMs(1e9));
  t.true(new Set(delaysMs).size > 1);
  t.true(delaysMs.every(delayMs => delayMs >= 250 && delayMs <= 500));
});
