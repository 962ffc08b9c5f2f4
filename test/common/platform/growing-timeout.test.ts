import test from 'ava';
import { GrowingTimeout } from '../../../src/common/platform/growing-timeout.ts';

test('a timeout doubles at each expiry up to a limit, and starts over after a quiet period', t => {
  let nowMs = 0;
  const timeout = new GrowingTimeout(100, () => nowMs);
  const limitsMs = Array.from({ length: 5 }, () => {
    timeout.expire();
    return timeout.ms;
  });
  t.deepEqual(limitsMs, [200, 400, 800, 1600, 1600]);
  nowMs = 8000;
  t.is(timeout.ms, 100);
});

test('a quick failure is no expiry, and concurrent attempts that expire count once', async t => {
  let nowMs = 0;
  const timeout = new GrowingTimeout(100, () => nowMs);
  const fail = () => t.throwsAsync(timeout.run(() => Promise.reject(new Error('failed'))));
  await fail();
  t.is(timeout.ms, 100);
  const attempts = [fail(), fail(), fail()];
  nowMs = 100;
  await Promise.all(attempts);
  t.is(timeout.ms, 200);
});
