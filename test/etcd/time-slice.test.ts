import { setImmediate as yieldToEventLoop } from 'node:timers/promises';
import test from 'ava';
import { waitIfTurnIsOver } from '../../src/etcd/core/time-slice.ts';

test('300 calls that arrive together share one slice, and the others start in later turns', async t => {
  let [nowMs, startedCount] = [0, 0];
  performance.now = () => nowMs;
  t.teardown(() => void Reflect.deleteProperty(performance, 'now'));
  const calls = Array.from({ length: 300 }, async () => {
    const turn = waitIfTurnIsOver();
    if (turn !== undefined) await turn;
    nowMs += 2;
    startedCount += 1;
  });
  t.is(startedCount, 3);
  await yieldToEventLoop();
  await yieldToEventLoop();
  t.true(startedCount <= 5);
  await Promise.all(calls);
  t.is(startedCount, 300);
  t.is(waitIfTurnIsOver(), undefined);
});
