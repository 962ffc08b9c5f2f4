import { setImmediate as nextTurn } from 'node:timers/promises';
import test from 'ava';
import { WatchScheduler } from '../../../src/common/platform/watch-scheduler.ts';

test('watches run at once until they have used 5 ms, and the others follow in later turns', async t => {
  let nowMs = 0;
  const scheduler = new WatchScheduler(() => nowMs);
  const done: number[] = [];
  const tasks = Array.from({ length: 8 }, (_, index) => () => {
    nowMs += 2;
    done.push(index);
  });
  for (const task of [...tasks, ...tasks.slice(3)]) scheduler.run(task);
  t.is(done.length, 3);
  await nextTurn();
  t.is(done.length, 6);
  await nextTurn();
  t.deepEqual(done, [0, 1, 2, 3, 4, 5, 6, 7]);
});

test('one watch at a time reads a large revision, and the next runs when it has finished', async t => {
  const scheduler = new WatchScheduler(() => 0);
  const started: string[] = [];
  const createTask = (name: string) => {
    const task = (): void => void (scheduler.startLargeRead(task) && started.push(name));
    scheduler.run(task);
    return task;
  };
  const [first, second] = [createTask('first'), createTask('second'), createTask('third')];
  scheduler.endLargeRead(second);
  await nextTurn();
  t.deepEqual(started, ['first']);
  scheduler.endLargeRead(first);
  await nextTurn();
  t.deepEqual(started, ['first', 'third']);
});

test('a watch that is up to date passes 300 that replay, and quick watches do not starve those', async t => {
  let nowMs = 0;
  const scheduler = new WatchScheduler(() => nowMs);
  const counts = { live: 0, replaying: 0 };
  const liveTasks = Array.from({ length: 100 }, () => () => {
    nowMs += 1;
    counts.live += 1;
  });
  for (const task of liveTasks) scheduler.run(task);
  while (counts.live < 100) await nextTurn();
  for (let count = 0; count < 300; count += 1)
    scheduler.defer(() => {
      nowMs += 5;
      counts.replaying += 1;
    });

  for (const task of liveTasks) scheduler.run(task);
  while (counts.live < 200) await nextTurn();
  t.true(counts.replaying >= 19 && counts.replaying <= 21, `${counts.replaying}`);
});
