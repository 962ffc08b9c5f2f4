import test from 'ava';
import { startPolling } from '../../../src/common/platform/polling.ts';
import { until } from '../../fixtures/until.ts';

test('polls that start at different times share their wake-ups', async t => {
  const wakeUps: string[][] = [];
  let current: string[] | undefined;
  const record = (name: string) => () => {
    if (current === undefined) {
      current = [];
      wakeUps.push(current);
      queueMicrotask(() => {
        current = undefined;
      });
    }
    current.push(name);
  };
  t.teardown(startPolling(40, record('first')));
  await until('the first poll', () => wakeUps.length > 0);
  t.teardown(startPolling(40, record('second')));
  const listSecond = () => wakeUps.filter(names => names.includes('second'));
  await until('five runs of the second poll', () => listSecond().length >= 5);
  for (const names of listSecond().slice(1)) t.deepEqual(names, ['first', 'second']);
});

test('a poll that another has stopped does not run in the same wake-up or later', async t => {
  const runs: string[] = [];
  const stopFirst = startPolling(20, () => {
    runs.push('first');
    stopSecond();
  });
  const stopSecond = startPolling(20, () => runs.push('second'));
  t.teardown(stopFirst);
  await until('three runs', () => runs.length >= 3);
  t.false(runs.includes('second'));
});
