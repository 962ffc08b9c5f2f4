import test from 'ava';
import fc from 'fast-check';
import { Aborted, type Draft } from '../../../src/machines/contract/draft.ts';
import { followerContext, MachineHarness } from '../machine-harness.ts';
import { type Counter, type CountersState, CounterTable, counters } from './counters.ts';

const { operations, conditions, queries, due } = counters;
const getTable = (harness: MachineHarness): CounterTable =>
  (harness.states['counters'] as CountersState).table;
const createHarness = (): MachineHarness => new MachineHarness([counters]);

const change = fc.record({
  name: fc.constantFrom('a', 'b', 'c', 'd'),
  by: fc.integer({ min: -3, max: 5 }),
});
const stepArbitrary = fc.record({
  changes: fc.array(change, { maxLength: 4 }),
  isAborted: fc.constantFrom(false, false, true),
  passedMs: fc.constantFrom(0, 10, 30_000, 60_000),
});
type Step = typeof stepArbitrary extends fc.Arbitrary<infer T> ? T : never;

/** Fires due timers and then runs the transaction, as the runtime does. */
function runStep(harness: MachineHarness, { changes, isAborted, passedMs }: Step): unknown {
  harness.nowMs += passedMs;
  const nextMs = due.nextMs(harness.states['counters'] as CountersState);
  if (nextMs !== undefined && nextMs <= harness.nowMs) {
    harness.run(draft => ({ ended: due.fire(draft, 1000) }));
  }
  return harness.run(draft => {
    const values = changes.map(input => operations.add.apply(draft, input).value);
    if (isAborted) throw new Aborted('last');
    return values;
  });
}

type Model = ReadonlyMap<string, { readonly value: number; readonly atMs: number }>;

/** The reference model: returns the next counters and the expected result. */
function runModelStep(model: Model, nowMs: number, { changes, isAborted }: Step): [Model, unknown] {
  const unexpired = new Map([...model].filter(([, { atMs }]) => nowMs - atMs < 60_000));
  const next = new Map(unexpired);
  const values: number[] = [];
  for (const { name, by } of changes) {
    const value = (next.get(name)?.value ?? 0) + by;
    if (value < 0) return [unexpired, 'notACount'];
    next.set(name, { value, atMs: nowMs });
    values.push(value);
  }
  return isAborted ? [unexpired, 'last'] : [next, values];
}

test('counters match a reference model and expire a minute after their last update', t => {
  const property = fc.property(fc.array(stepArbitrary, { maxLength: 30 }), steps => {
    const harness = createHarness();
    let model: Model = new Map();
    for (const step of steps) {
      const actual = runStep(harness, step);
      const [next, expected] = runModelStep(model, harness.nowMs, step);
      model = next;
      t.deepEqual(actual, expected);
      const table = getTable(harness);
      t.is(table.size, model.size);
      for (const [name, { value }] of model) t.is(table.get(name)?.value, value);
    }
  });
  fc.assert(property, { numRuns: 200, includeErrorInReport: true });
});

test('an aborted transaction leaves all counters unchanged', t => {
  const property = fc.property(
    fc.array(stepArbitrary, { maxLength: 10 }),
    stepArbitrary,
    (steps, last) => {
      const harness = createHarness();
      for (const step of steps) runStep(harness, step);
      const before = harness.capture();
      runStep(harness, { ...last, isAborted: true, passedMs: 0 });
      t.deepEqual(harness.capture(), before);
    },
  );
  fc.assert(property, { includeErrorInReport: true });
});

test('a snapshot of the counter table is unaffected by later changes', t => {
  const steps = fc.array(stepArbitrary, { maxLength: 10 });
  const property = fc.property(steps, steps, (first, second) => {
    const harness = createHarness();
    for (const step of first) runStep(harness, step);
    const before = [...getTable(harness).values()];
    const captured = getTable(harness).capture();
    for (const step of second) runStep(harness, step);
    t.deepEqual([...captured], before);
  });
  fc.assert(property, { includeErrorInReport: true });
});

test('counters restored from a snapshot return the same results as the originals for later transactions', t => {
  const steps = fc.array(stepArbitrary, { maxLength: 15 });
  const property = fc.property(steps, steps, (first, second) => {
    const harness = createHarness();
    for (const step of first) runStep(harness, step);
    const copy = MachineHarness.restore(harness.capture(), harness, [counters]);
    for (const step of second) t.deepEqual(runStep(copy, step), runStep(harness, step));
    t.deepEqual(copy.capture(), harness.capture());
  });
  fc.assert(property, { includeErrorInReport: true });
});

test('the atLeast condition and the get query see the current counter value', t => {
  const harness = createHarness();
  const add = (draft: Draft) => operations.add.apply(draft, { name: 'a', by: 2 });
  harness.do(draft => {
    t.false(conditions.atLeast.holds(draft, { name: 'a', value: 1 }));
    add(draft);
    t.true(conditions.atLeast.holds(draft, { name: 'a', value: 2 }));
    return {};
  });
  const state = harness.states['counters'] as CountersState;
  t.deepEqual(queries.get.execute?.(state, { name: 'a' }, followerContext), { value: 2 });
  t.deepEqual(queries.get.execute?.(state, { name: 'b' }, followerContext), { value: undefined });
  t.deepEqual(counters.metrics(state), { counters: 1 });
  t.is(operations.add.text({ name: 'a b', by: 2 }), 'COUNT "a b" 2');
});

test('CounterTable.values yields the counter that expires soonest first, also after another counter is updated', t => {
  const table = new CounterTable();
  const counter = (name: string, endsAtMs: number): Counter => ({ name, value: 1, endsAtMs });
  table.put(counter('a', 1));
  table.put(counter('b', 2));
  table.put(counter('a', 3));
  t.is(table.values().next().value?.name, 'b');
});
