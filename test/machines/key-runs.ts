import assert from 'node:assert/strict';
import fc from 'fast-check';
import { MalformedBytes } from '../../src/common/codec/byte-reader.ts';
import { type ByteString, endOfKey } from '../../src/common/codec/byte-string.ts';
import { decode, encode, type Shape } from '../../src/common/codec/codec.ts';
import { fields } from '../../src/common/codec/codecs.ts';
import { Sequence } from '../../src/common/collections/persistent-queue.ts';
import { Aborted, type Draft } from '../../src/machines/contract/draft.ts';
import { keys } from '../../src/machines/kv/machine.ts';
import type { Operation } from '../../src/machines/runtime/registry.ts';
import { bounds, play, transaction } from './key-plans.ts';
import { checkChanges, checkLocks, checkOldest, checkReads, forget, plain } from './keys-check.ts';
import { ModelStage } from './model-stage.ts';
import { blindView, ruleOf, Stage } from './stage.ts';

/*
 * Property checks over random transactions on keys, locks and leases. Each returns a failure
 * message or undefined, so that both the tests and the mutation runs can use it.
 */

const turn = fc.oneof(
  { weight: 12, arbitrary: transaction.map(steps => ({ steps })) },
  { weight: 1, arbitrary: fc.record({ share: fc.double({ min: 0, max: 1, noNaN: true }) }) },
  { weight: 1, arbitrary: fc.record({ setsMax: fc.integer({ min: 1, max: 30 }) }) },
);
type Turn = typeof turn extends fc.Arbitrary<infer Value> ? Value : never;
const turns = fc.array(turn, { maxLength: 40, size: 'max' });
const wants = fc.record({ puts: fc.boolean(), deletes: fc.boolean(), withPrevious: fc.boolean() });

const carryOut = (stage: Stage, operations: readonly Operation[]): object[] | string =>
  stage.run(draft => applyAll(draft, operations));

const applyAll = (draft: Draft, operations: readonly Operation[]): object[] =>
  operations.map(one => ({ ...ruleOf(one).apply(draft, one), op: one.op }));

/** Runs a property and returns its failure report, if any. */
function found<Values>(property: fc.IProperty<Values>, numRuns: number): string | undefined {
  const details = fc.check(property, { numRuns, includeErrorInReport: true });
  return details.failed ? fc.defaultReportMessage(details) : undefined;
}

function take(one: Turn, model: ModelStage, stages: readonly Stage[]): void {
  const { operations, expected } = 'steps' in one ? play(model, one.steps) : forget(model, one);
  for (const stage of stages) {
    assert.deepEqual(carryOut(stage, operations), expected);
    checkOldest(stage, model);
  }
}

/** Checks results, reads and watches against the reference models at every retained revision. */
export const checkKeys = (numRuns: number): string | undefined =>
  found(
    fc.property(turns, bounds, wants, (plan, range, wanted) => {
      const stage = new Stage();
      const model = new ModelStage();
      for (const one of plan) {
        take(one, model, [stage]);
        checkLocks(stage, model);
      }
      checkReads(stage, model, range);
      checkChanges(stage, model, range, wanted);
    }),
    numRuns,
  );

/** Checks that a transaction that aborts after its last operation has no effect. */
export const checkAborts = (numRuns: number): string | undefined =>
  found(
    fc.property(fc.array(transaction, { maxLength: 12 }), transaction, (first, last) => {
      const stage = new Stage();
      const model = new ModelStage();
      for (const steps of first) carryOut(stage, play(model, steps).operations);
      const before = stage.capture();
      const { operations } = play(model, last);
      const aborted = stage.run(draft => {
        applyAll(draft, operations);
        throw new Aborted('last');
      });
      assert.equal(typeof aborted, 'string');
      assert.deepEqual(stage.capture(), before);
    }),
    numRuns,
  );

/** Checks that a state restored from a snapshot behaves like the original. */
export const checkRestores = (numRuns: number): string | undefined =>
  found(
    fc.property(turns, turns, bounds, wants, (first, second, range, wanted) => {
      const stage = new Stage();
      const model = new ModelStage();
      for (const one of first) take(one, model, [stage]);
      const captured = stage.capture();
      const restored = Stage.restored(captured, stage);
      assert.deepEqual(restored.capture(), captured);
      for (const one of second) take(one, model, [stage, restored]);
      assert.deepEqual(restored.capture(), stage.capture());
      checkReads(restored, model, range);
      checkChanges(restored, model, range, wanted);
      checkLocks(restored, model);
    }),
    numRuns,
  );

/** Checks that operations and results round-trip, and that their encoding is canonical. */
export const checkBytes = (numRuns: number): string | undefined =>
  found(
    fc.property(fc.array(transaction, { maxLength: 20 }), fc.nat(), (plan, flip) => {
      const stage = new Stage();
      const model = new ModelStage();
      for (const steps of plan) {
        const { expected, operations } = play(model, steps);
        carryOut(stage, operations);
        for (const [place, one] of operations.entries()) {
          const { takes, gives } = ruleOf(one);
          checkShape(fields(takes), withoutKind(one), flip);
          if (typeof expected === 'string') continue;
          checkShape(fields(gives), withoutKind(expected[place] ?? {}), flip);
        }
      }
    }),
    numRuns,
  );

function withoutKind(values: object): object {
  const { op: _, ...rest } = values as { readonly op?: string };
  return rest;
}

function checkShape(shape: Shape<unknown>, values: object, flip: number): void {
  const bytes = encode(shape, values);
  assert.deepEqual(decode(shape, bytes), { ...values });
  for (let length = 0; length < bytes.length; length += 1) {
    assert.throws(() => decode(shape, bytes.subarray(0, length)), MalformedBytes);
  }
  if (bytes.length === 0) return;
  const bent = Buffer.from(bytes);
  const place = flip % (8 * bytes.length);
  bent[place >> 3] = (bent[place >> 3] ?? 0) ^ (1 << (place & 7));
  try {
    // If the corrupted bytes decode at all, they must be the canonical encoding of that value.
    assert.deepEqual(encode(shape, decode(shape, bent)), bent);
  } catch (error) {
    if (!(error instanceof MalformedBytes)) throw error;
  }
}

const hot = 'hot' as ByteString;

/** Checks that reading an old version of a heavily updated key takes few history lookups. */
export function checkSteps(versions: number, stepsMax: number): string | undefined {
  const stage = new Stage();
  const add = (draft: Draft): object => keys.operations.add.apply(draft, { key: hot, by: 1 });
  for (let count = 0; count < versions; count += 1) stage.do(add);
  for (const revision of [1, 2, Math.floor(versions / 3), versions - 1]) {
    const range = { ...plain, start: hot, end: endOfKey(hot), revision };
    const steps = countedSteps(() => {
      const page = keys.queries.range.answer?.(stage.keys, range, blindView);
      assert.equal(page?.items[0]?.value, String(revision));
    });
    if (steps > stepsMax) return `revision ${revision} of ${versions} took ${steps} steps`;
  }
  return undefined;
}

/** Counts the history lookups that `run` performs. */
function countedSteps(run: () => void): number {
  const { get } = Sequence.prototype;
  let steps = 0;
  Sequence.prototype.get = function counted(place) {
    steps += 1;
    return get.call(this, place);
  };
  try {
    run();
  } finally {
    Sequence.prototype.get = get;
  }
  return steps;
}
