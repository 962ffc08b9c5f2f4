import { setImmediate as yieldToEventLoop } from 'node:timers/promises';
import test from 'ava';
import { replaceSystem } from '../../../src/common/platform/system.ts';
import { Scheduler, scheduler } from '../../../src/common/scheduling/scheduler.ts';
import { runToEnd, type Steps } from '../../../src/common/steps.ts';

/** A queue on virtual time, in which a step takes 1 ms. `turns` lists the steps of each turn. */
function createQueue() {
  const turns: string[][] = [[]];
  const callbacks: (() => void)[] = [];
  const ticks: (() => void)[] = [];
  const queue = new Scheduler({
    nowMs: () => turns.flat().length,
    atNextIteration: run => callbacks.push(run),
    afterCallbacks: run => ticks.push(run),
  });
  function* work(name: string, stepCount: number): Steps<string> {
    for (let step = 1; step <= stepCount; step += 1) {
      turns.at(-1)?.push(name);
      if (step < stepCount) yield;
    }
    return name;
  }
  const drain = (): string[] => {
    while (queue.isBusy) {
      turns.push([]);
      for (const run of callbacks.splice(0)) run();
      while (ticks.length > 0) ticks.shift()?.();
    }
    return turns.map(names => names.join(''));
  };
  return { queue, work, drain };
}

test('300 short computations share 5 ms per turn', t => {
  const { queue, work, drain } = createQueue();
  for (let count = 0; count < 300; count += 1) void queue.run(100_000, work('a', 1));
  t.deepEqual(drain(), new Array(60).fill('aaaaa'));
});

test('inputs of one size run in order, and a smaller input takes turns with them', async t => {
  const { queue, work, drain } = createQueue();
  const results = [
    queue.run(8e6, work('a', 9)),
    queue.run(8e6, work('b', 3)),
    queue.run(2e4, work('s', 2)),
  ];
  t.deepEqual(drain(), ['aaaaa', 'asasa', 'abbb']);
  t.deepEqual(await Promise.all(results), ['a', 'b', 's']);
});

test('a computation that throws fails only its own promise', async t => {
  const { queue, work, drain } = createQueue();
  function* fail(): Steps<void> {
    yield* work('a', 7);
    throw new Error('invalid');
  }
  const [failed, next] = [queue.run(1e5, fail()), queue.run(1e5, work('b', 1))];
  drain();
  await t.throwsAsync(failed, { message: 'invalid' });
  t.is(await next, 'b');
});

test('a step can start another computation, which runs after it', async t => {
  const { queue, work, drain } = createQueue();
  let inner: Promise<string> | undefined;
  function* outer(): Steps<void> {
    inner = queue.run(1e5, work('b', 1));
    yield* work('a', 1);
  }
  void queue.run(1e5, outer());
  t.deepEqual(drain(), ['a', 'b']);
  t.is(await inner, 'b');
});

test('tasks run at once until they have used 5 ms, and a waiting task is not added again', t => {
  const { queue, work, drain } = createQueue();
  const tasks = [...'abcdefgh'].map(name => () => void runToEnd(work(name, 2)));
  for (const task of [...tasks, ...tasks.slice(3)]) queue.wake(task);
  t.deepEqual(drain(), ['aabbcc', 'ddeeff', 'gghh']);
});

test('quick tasks, slow tasks and a computation each get a third of the time', t => {
  const { queue, work, drain } = createQueue();
  const quickTasks = Array.from({ length: 200 }, () => () => void runToEnd(work('q', 1)));
  for (const task of quickTasks) queue.wake(task);
  drain();
  for (let count = 0; count < 300; count += 1) queue.defer(() => runToEnd(work('s', 5)));
  for (const task of quickTasks) queue.wake(task);
  void queue.run('computation', work('c', 200));
  const order = [...drain().join('').slice(200, 500)];
  for (const name of 'qsc') {
    const timeMs = order.filter(other => other === name).length;
    t.true(Math.abs(timeMs - 100) <= 5, `${name} got ${timeMs} ms`);
  }
});

test.serial(
  'the work that follows an admission counts towards the budget and its queue',
  async t => {
    let nowMs = 0;
    t.teardown(replaceSystem({ now: () => nowMs }));
    const order: string[] = [];
    const call = async (line: string): Promise<void> => {
      await scheduler.admit(line);
      await Promise.resolve();
      nowMs += 2;
      order.push(line);
    };
    const calls = [...Array.from({ length: 300 }, () => call('a')), call('b')];
    const counts: number[] = [];
    while (order.length < calls.length) {
      const before = order.length;
      await yieldToEventLoop();
      counts.push(order.length - before);
    }
    // The first wait also covers the turn in which the calls arrived.
    t.deepEqual([counts[0], Math.max(...counts.slice(1))], [6, 3]);
    t.is(order.indexOf('b'), 1);
  },
);
