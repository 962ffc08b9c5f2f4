import assert from 'node:assert/strict';
import * as fc from 'fast-check';
import { MalformedBytes } from '../../../src/common/codec/byte-reader.ts';
import { type ByteString, endOfKey } from '../../../src/common/codec/byte-string.ts';
import { type Codec, decode, encode } from '../../../src/common/codec/codec.ts';
import { fields } from '../../../src/common/codec/codecs.ts';
import { PersistentQueue } from '../../../src/common/collections/persistent-queue.ts';
import { runToEnd } from '../../../src/common/steps.ts';
import { Aborted, type Draft } from '../../../src/machines/contract/draft.ts';
import { keys } from '../../../src/machines/kv/machine.ts';
import type { Operation } from '../../../src/machines/runtime/registry.ts';
import { getOperationRule } from '../../../src/machines/runtime/transaction.ts';
import { runProperty } from '../../fixtures/run-property.ts';
import { followerContext, MachineHarness, readRange } from '../machine-harness.ts';
import {
  checkChanges,
  checkLocks,
  checkOldest,
  checkReads,
  compactModel,
  defaultQuery,
} from './model-assertions.ts';
import { ModelHarness } from './model-harness.ts';
import { bounds, runOnModel, transaction } from './transaction-generators.ts';

/*
 * Property checks over random transactions on keys, locks and leases. Each returns a failure
 * message or undefined, so that both the tests and the mutation runs can use it.
 */

const actionArbitrary = fc.oneof(
  { weight: 12, arbitrary: transaction.map(steps => ({ steps })) },
  { weight: 1, arbitrary: fc.record({ share: fc.double({ min: 0, max: 1, noNaN: true }) }) },
  { weight: 1, arbitrary: fc.record({ setsMax: fc.integer({ min: 1, max: 30 }) }) },
);
type Action = typeof actionArbitrary extends fc.Arbitrary<infer Value> ? Value : never;
const actions = fc.array(actionArbitrary, { maxLength: 40, size: 'max' });
const watchOptions = fc.record({
  puts: fc.boolean(),
  deletes: fc.boolean(),
  withPrevious: fc.boolean(),
});

const runOperations = (
  harness: MachineHarness,
  operations: readonly Operation[],
): object[] | string => harness.run(draft => applyAll(draft, operations));

const applyAll = (draft: Draft, operations: readonly Operation[]): object[] =>
  operations.map(operation => ({
    ...runToEnd(getOperationRule(operation).apply(draft, operation)),
    op: operation.op,
  }));

function applyAction(
  action: Action,
  model: ModelHarness,
  harnesses: readonly MachineHarness[],
): void {
  const { operations, expected } =
    'steps' in action ? runOnModel(model, action.steps) : compactModel(model, action);
  for (const harness of harnesses) {
    assert.deepEqual(runOperations(harness, operations), expected);
    checkOldest(harness, model);
  }
}

/** Checks results, reads and watches against the reference models at every retained revision. */
export const checkKeys = (numRuns: number): Promise<string | undefined> =>
  runProperty(
    fc.property(actions, bounds, watchOptions, (plan, range, options) => {
      const harness = new MachineHarness();
      const model = new ModelHarness();
      for (const action of plan) {
        applyAction(action, model, [harness]);
        checkLocks(harness, model);
      }
      checkReads(harness, model, range);
      checkChanges(harness, model, range, options);
    }),
    numRuns,
  );

/** Checks that a transaction that aborts after its last operation has no effect. */
export const checkAborts = (numRuns: number): Promise<string | undefined> =>
  runProperty(
    fc.property(fc.array(transaction, { maxLength: 12 }), transaction, (first, last) => {
      const harness = new MachineHarness();
      const model = new ModelHarness();
      for (const steps of first) runOperations(harness, runOnModel(model, steps).operations);
      const snapshotBefore = harness.capture();
      const { operations } = runOnModel(model, last);
      const abortResult = harness.run(draft => {
        applyAll(draft, operations);
        throw new Aborted('last');
      });
      assert.equal(typeof abortResult, 'string');
      assert.deepEqual(harness.capture(), snapshotBefore);
    }),
    numRuns,
  );

/** Checks that a state restored from a snapshot behaves like the original. */
export const checkRestores = (numRuns: number): Promise<string | undefined> =>
  runProperty(
    fc.property(actions, actions, bounds, watchOptions, (first, second, range, options) => {
      const harness = new MachineHarness();
      const model = new ModelHarness();
      for (const action of first) applyAction(action, model, [harness]);
      const captured = harness.capture();
      const restored = MachineHarness.restore(captured, harness);
      assert.deepEqual(restored.capture(), captured);
      for (const action of second) applyAction(action, model, [harness, restored]);
      assert.deepEqual(restored.capture(), harness.capture());
      checkReads(restored, model, range);
      checkChanges(restored, model, range, options);
      checkLocks(restored, model);
    }),
    numRuns,
  );

/** Checks that operations and results round-trip, and that their encoding is canonical. */
export const checkEncoding = (numRuns: number): Promise<string | undefined> =>
  runProperty(
    fc.property(fc.array(transaction, { maxLength: 20 }), fc.nat(), (plan, flip) => {
      const harness = new MachineHarness();
      const model = new ModelHarness();
      for (const steps of plan) {
        const { expected, operations } = runOnModel(model, steps);
        runOperations(harness, operations);
        for (const [index, operation] of operations.entries()) {
          const { input, output } = getOperationRule(operation);
          checkCodec(fields(input), withoutKind(operation), flip);
          if (typeof expected === 'string') continue;
          checkCodec(fields(output), withoutKind(expected[index] ?? {}), flip);
        }
      }
    }),
    numRuns,
  );

function withoutKind(values: object): object {
  const { op: _, ...rest } = values as { readonly op?: string };
  return rest;
}

function checkCodec(codec: Codec<unknown>, values: object, flip: number): void {
  const bytes = encode(codec, values);
  assert.deepEqual(decode(codec, bytes), { ...values });
  for (let length = 0; length < bytes.length; length += 1) {
    assert.throws(() => decode(codec, bytes.subarray(0, length)), MalformedBytes);
  }
  if (bytes.length === 0) return;
  const corrupted = Buffer.from(bytes);
  const index = flip % (8 * bytes.length);
  corrupted[index >> 3] = (corrupted[index >> 3] ?? 0) ^ (1 << (index & 7));
  try {
    // If the corrupted bytes decode at all, they must be the canonical encoding of that value.
    assert.deepEqual(encode(codec, decode(codec, corrupted)), corrupted);
  } catch (error) {
    if (!(error instanceof MalformedBytes)) throw error;
  }
}

const hot = 'hot' as ByteString;

/** Checks that reading an old version of a heavily updated key takes few history lookups. */
export function checkVersionLookups(versions: number, stepsMax: number): string | undefined {
  const harness = new MachineHarness();
  const add = (draft: Draft): object => keys.operations.add.apply(draft, { key: hot, by: 1 });
  for (let count = 0; count < versions; count += 1) harness.do(add);
  for (const revision of [1, 2, Math.floor(versions / 3), versions - 1]) {
    const range = { ...defaultQuery, start: hot, end: endOfKey(hot), revision };
    const steps = countLookups(() => {
      const page = readRange(harness.keys, range, followerContext);
      assert.equal(page?.items[0]?.value, String(revision));
    });
    if (steps > stepsMax) return `revision ${revision} of ${versions} took ${steps} steps`;
  }
  return undefined;
}

/** Counts the history lookups that `run` performs. */
function countLookups(run: () => void): number {
  const { get } = PersistentQueue.prototype;
  let steps = 0;
  PersistentQueue.prototype.get = function counted(index) {
    steps += 1;
    return get.call(this, index);
  };
  try {
    run();
  } finally {
    PersistentQueue.prototype.get = get;
  }
  return steps;
}
