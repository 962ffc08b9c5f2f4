import test from 'ava';
import fc from 'fast-check';
import { Aborted, type Draft } from '../../../src/machines/contract/draft.ts';
import { blindView, Stage } from '../stage.ts';
import { type Counter, type CountersState, CounterTable, counters } from './counters.ts';

const { operations, conditions, queries, due } = counters;
const tableOf = (stage: Stage): CounterTable => (stage.states['counters'] as CountersState).table;
const stageOf = (): Stage => new Stage([counters]);

const change = fc.record({
  name: fc.constantFrom('a', 'b', 'c', 'd'),
  by: fc.integer({ min: -3, max: 5 }),
});
const turn = fc.record({
  changes: fc.array(change, { maxLength: 4 }),
  isAborted: fc.constantFrom(false, false, true),
  passedMs: fc.constantFrom(0, 10, 30_000, 60_000),
});
type Turn = typeof turn extends fc.Arbitrary<infer T> ? T : never;

/** Fires due timers and then runs the transaction, as the runtime does. */
function play(stage: Stage, { changes, isAborted, passedMs }: Turn): unknown {
  stage.nowMs += passedMs;
  const nextMs = due.nextMs(stage.states['counters'] as CountersState);
  if (nextMs !== undefined && nextMs <= stage.nowMs) {
    stage.run(draft => ({ ended: due.end(draft, 1000) }));
  }
  return stage.run(draft => {
    const values = changes.map(one => operations.add.apply(draft, one).value);
    if (isAborted) throw new Aborted('last');
    return values;
  });
}

type Naive = ReadonlyMap<string, { readonly value: number; readonly atMs: number }>;

/** The reference model: returns the next counters and the expected result. */
function played(naive: Naive, nowMs: number, { changes, isAborted }: Turn): [Naive, unknown] {
  const living = new Map([...naive].filter(([, { atMs }]) => nowMs - atMs < 60_000));
  const next = new Map(living);
  const values: number[] = [];
  for (const { name, by } of changes) {
    const value = (next.get(name)?.value ?? 0) + by;
    if (value < 0) return [living, 'notACount'];
    next.set(name, { value, atMs: nowMs });
    values.push(value);
  }
  return isAborted ? [living, 'last'] : [next, values];
}

test('counters match a reference model and expire a minute after their last update', t => {
  const property = fc.property(fc.array(turn, { maxLength: 30 }), turns => {
    const stage = stageOf();
    let naive: Naive = new Map();
    for (const one of turns) {
      const told = play(stage, one);
      const [next, expected] = played(naive, stage.nowMs, one);
      naive = next;
      t.deepEqual(told, expected);
      const table = tableOf(stage);
      t.is(table.size, naive.size);
      for (const [name, { value }] of naive) t.is(table.get(name)?.value, value);
    }
  });
  fc.assert(property, { numRuns: 200, includeErrorInReport: true });
});

test('an aborted transaction changes nothing in the table', t => {
  const property = fc.property(fc.array(turn, { maxLength: 10 }), turn, (turns, last) => {
    const stage = stageOf();
    for (const one of turns) play(stage, one);
    const before = stage.capture();
    play(stage, { ...last, isAborted: true, passedMs: 0 });
    t.deepEqual(stage.capture(), before);
  });
  fc.assert(property, { includeErrorInReport: true });
});

test('a capture of the counter table is unaffected by later changes', t => {
  const turns = fc.array(turn, { maxLength: 10 });
  const property = fc.property(turns, turns, (first, second) => {
    const stage = stageOf();
    for (const one of first) play(stage, one);
    const before = [...tableOf(stage).values()];
    const held = tableOf(stage).capture();
    for (const one of second) play(stage, one);
    t.deepEqual([...held], before);
  });
  fc.assert(property, { includeErrorInReport: true });
});

test('counters restored from a snapshot behave like the originals', t => {
  const turns = fc.array(turn, { maxLength: 15 });
  const property = fc.property(turns, turns, (first, second) => {
    const stage = stageOf();
    for (const one of first) play(stage, one);
    const copy = Stage.restored(stage.capture(), stage, [counters]);
    for (const one of second) t.deepEqual(play(copy, one), play(stage, one));
    t.deepEqual(copy.capture(), stage.capture());
  });
  fc.assert(property, { includeErrorInReport: true });
});

test('the atLeast condition and the get query see the current counter value', t => {
  const stage = stageOf();
  const add = (draft: Draft) => operations.add.apply(draft, { name: 'a', by: 2 });
  stage.do(draft => {
    t.false(conditions.atLeast.holds(draft, { name: 'a', value: 1 }));
    add(draft);
    t.true(conditions.atLeast.holds(draft, { name: 'a', value: 2 }));
    return {};
  });
  const state = stage.states['counters'] as CountersState;
  t.deepEqual(queries.get.answer?.(state, { name: 'a' }, blindView), { value: 2 });
  t.deepEqual(queries.get.answer?.(state, { name: 'b' }, blindView), { value: undefined });
  t.deepEqual(counters.figures(state), { counters: 1 });
  t.is(operations.add.text({ name: 'a b', by: 2 }), 'COUNT "a b" 2');
});

test('CounterTable iterates in expiry order', t => {
  const table = new CounterTable();
  const counter = (name: string, endsAtMs: number): Counter => ({ name, value: 1, endsAtMs });
  table.put(counter('a', 1));
  table.put(counter('b', 2));
  table.put(counter('a', 3));
  t.is(table.values().next().value?.name, 'b');
});
