import { setImmediate as flushPromises } from 'node:timers/promises';
import test from 'ava';
import { CostLimiter, cheapMaxRows } from '../../../src/common/scheduling/cost-limiter.ts';
import { readLimits } from '../../../src/host/queries.ts';

const rowsPerTurn = readLimits.getBudgetRows();

/** A scheduler on virtual time. `turns` lists the reads that ran in each turn of the event loop. */
function createScheduler() {
  const world = { nowMs: 0, turns: [[]] as string[][], refused: [] as string[] };
  const yields: (() => void)[] = [];
  const timers = new Set<{ readonly atMs: number; readonly run: () => void }>();
  const after = (delayMs: number, run: () => void) => {
    const timer = { atMs: world.nowMs + delayMs, run };
    timers.add(timer);
    return () => timers.delete(timer);
  };
  const yieldToEventLoop = () => new Promise<void>(resolve => yields.push(resolve));
  const clock = { monotonicNow: () => world.nowMs };
  const scheduler = new CostLimiter({ clock, timers: { after, yieldToEventLoop } }, readLimits);
  const read = async (caller: string, rows: number, name = caller): Promise<void> => {
    const request = { kind: 'keys.range', caller, rows, waitMaxMs: 5000 };
    if (scheduler.tryStart(rows) || (await scheduler.wait(request))) {
      world.turns.at(-1)?.push(name);
      scheduler.finish(rows);
    } else world.refused.push(name);
  };
  const send = (count: number, ...request: Parameters<typeof read>): void => {
    for (let index = 0; index < count; index += 1) void read(...request);
  };
  const runTurns = async (count: number): Promise<void> => {
    for (let turn = 0; turn < count; turn += 1) {
      world.turns.push([]);
      for (const resume of yields.splice(0)) resume();
      await flushPromises();
    }
  };
  const pass = async (durationMs: number): Promise<void> => {
    world.nowMs += durationMs;
    for (const { atMs, run } of [...timers]) if (atMs <= world.nowMs) run();
    await flushPromises();
  };
  return { world, scheduler, send, runTurns, pass };
}

test('300 expensive reads run one per turn, and a cheap read does not wait', async t => {
  const { world, send, runTurns } = createScheduler();
  send(300, 'bulk', 100_000);
  send(1, 'bulk', cheapMaxRows, 'cheap');
  await runTurns(299);
  t.deepEqual(world.turns, [['bulk', 'cheap'], ...Array.from({ length: 299 }, () => ['bulk'])]);
});

test('medium reads share a turn up to its budget', async t => {
  const { world, send, runTurns } = createScheduler();
  send(25, 'a', rowsPerTurn / 10);
  await runTurns(2);
  t.deepEqual(
    world.turns.map(({ length }) => length),
    [10, 10, 5],
  );
});

test('steady reads that use half of each turn never wait', async t => {
  const { scheduler, runTurns } = createScheduler();
  for (let turn = 0; turn < 10; turn += 1) {
    for (let read = 0; read < 5; read += 1) {
      t.true(scheduler.tryStart(rowsPerTurn / 10));
      scheduler.finish(rowsPerTurn / 10);
    }
    await runTurns(1);
  }
});

test('callers take turns, and a smaller read passes the large ones of its own caller', async t => {
  const { world, send, runTurns } = createScheduler();
  send(100, 'a', 100_000);
  send(2, 'b', 100_000);
  send(1, 'a', 1000, 'page');
  await runTurns(4);
  t.deepEqual(world.turns.flat(), ['a', 'page', 'a', 'b', 'a', 'b']);
});

test('a stream of smaller reads does not starve a large one', async t => {
  const { world, send, runTurns } = createScheduler();
  send(20, 'small', 1000);
  send(1, 'large', 100_000);
  for (let turn = 0; turn < 12; turn += 1) {
    send(10, 'small', 1000);
    await runTurns(1);
  }
  t.true(world.turns.flat().includes('large'));
});

test('reads that wait at the barrier keep their share of the budget', async t => {
  const { world, scheduler, send, runTurns } = createScheduler();
  t.true(scheduler.tryStart(rowsPerTurn));
  send(1, 'a', 1000);
  await runTurns(3);
  t.deepEqual(world.turns.flat(), []);
  scheduler.finish(rowsPerTurn);
  await runTurns(1);
  t.deepEqual(world.turns.flat(), ['a']);
});

test('a waiting read is reported with its caller, and refused at its deadline', async t => {
  const { world, scheduler, send, runTurns, pass } = createScheduler();
  send(3, 'user report', 100_000);
  send(5, 'user shop', 100);
  t.deepEqual(scheduler.listConditions('n0', 'reads', ''), []);
  await pass(2000);
  t.is(
    scheduler.listConditions('n0', 'reads', '')[0]?.cause,
    'n0 is delaying 7 expensive reads, mainly keys.range from user report',
  );
  await pass(3000);
  await runTurns(2);
  t.deepEqual([world.refused.length, world.turns.flat().length], [7, 1]);
  t.deepEqual(scheduler.listConditions('n0', 'reads', ''), []);
  t.true(scheduler.tryStart(1000));
});

test('a read beyond the limit of the queue is refused at once', async t => {
  const { world, send, pass } = createScheduler();
  send(readLimits.waitingMax + 2, 'a', 100_000);
  await pass(0);
  t.is(world.refused.length, 1);
});
