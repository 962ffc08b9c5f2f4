import test from 'ava';
import * as fc from 'fast-check';
import { MalformedBytes } from '../../../src/common/codec/byte-reader.ts';
import { encodeUtf8 } from '../../../src/common/codec/byte-string.ts';
import { UnknownVariant } from '../../../src/common/codec/codecs.ts';
import { supportedFeatureLevel } from '../../../src/common/feature-levels.ts';
import { bytesPerRecord } from '../../../src/machines/contract/idempotency-table.ts';
import { type Command, encodeCommand } from '../../../src/machines/runtime/command.ts';
import {
  captureState,
  countKeysInRecord,
  StateBuilder,
} from '../../../src/machines/runtime/encoding/snapshot-records.ts';
import { machines, type Operation } from '../../../src/machines/runtime/registry.ts';
import {
  applyEntry,
  createReplicatedState,
  nextDueMs,
  type ReplicatedState,
  stateLimits,
} from '../../../src/machines/runtime/replicated-state.ts';
import { encodeResult } from '../../../src/machines/runtime/result.ts';
import { incrementKey, putKey } from '../../fixtures/commands.ts';
import {
  acquire,
  append,
  captureRecords,
  LogHarness,
  restoreState,
  serializeState,
} from './log-harness.ts';

const limits = {
  ...stateLimits,
  sessions: { sessionsMax: 3, answersMax: 20, valuesMaxBytes: 60 },
  idempotency: { retentionMinMs: 300, lifetimeMs: 3000, maxBytes: 4 * (bytesPerRecord + 30) },
};

const key = fc.constantFrom('a', 'b', 'c', 'ü');
const lease = fc.integer({ min: 1, max: 12 });
const ttlMs = fc.constantFrom(100, 5000);
const operation: fc.Arbitrary<Operation> = fc.oneof(
  fc.tuple(key, fc.string({ maxLength: 30 })).map(([name, value]) => putKey(name, value)),
  fc.tuple(key, ttlMs).map(([name, ms]) => ({ ...putKey(name, 'x'), ttlMs: ms }) as Operation),
  fc.tuple(key, lease).map(([name, id]) => ({ ...putKey(name, 'y'), lease: id }) as Operation),
  fc.tuple(key, key).map(([start, end]) => ({
    op: 'keys.delete' as const,
    start: encodeUtf8(start),
    end: encodeUtf8(end),
    wantsPrevious: true,
  })),
  fc.tuple(key, fc.integer({ min: -3, max: 3 })).map(([name, by]) => incrementKey(name, by)),
  fc.uuid().map(id => append(id, 2)),
  fc
    .tuple(fc.constantFrom('l', 'é'), fc.constantFrom('x', 'y'), fc.boolean())
    .map(([lock, holder, waits]) => ({ ...acquire(lock, holder), waits }) as Operation),
  ttlMs.map(ms => ({ op: 'leases.grant' as const, ttlMs: ms })),
  fc.array(lease, { maxLength: 2 }).map(leases => ({ op: 'leases.revoke' as const, leases })),
  fc.integer({ min: 0, max: 20 }).map(revision => ({ op: 'keys.compact' as const, revision })),
);
const item = fc
  .record({
    sequence: fc.integer({ min: 1, max: 12 }),
    name: fc.option(fc.constantFrom('k1', 'k2', 'k3', 'k4', 'k5'), { nil: undefined }),
    success: fc.array(operation, { maxLength: 3 }),
  })
  .map(({ sequence, name, success }) => ({
    sequence,
    idempotency: name === undefined ? undefined : { key: name, fingerprint: 'f' },
    transaction: { compare: [], success, failure: [] },
  }));
const command: fc.Arbitrary<Command> = fc.oneof(
  { weight: 1, arbitrary: fc.constant({ type: 'openSession' as const, nonce: 'n' }) },
  { weight: 1, arbitrary: fc.constant({ type: 'raiseLevel' as const, level: 1 }) },
  {
    weight: 1,
    arbitrary: fc.record({
      type: fc.constant('tick' as const),
      idempotencyMaxBytes: fc.option(fc.integer({ min: 200, max: 400 }), { nil: undefined }),
      operations: fc.array(operation, { maxLength: 2 }),
    }),
  },
  {
    weight: 8,
    arbitrary: fc.record({
      type: fc.constant('transact' as const),
      session: fc.integer({ min: 1, max: 8 }),
      ackedBelow: fc.integer({ min: 0, max: 4 }),
      items: fc.array(item, { maxLength: 4 }),
    }),
  },
);

type Step = { readonly command: Command; readonly passedMs: number; readonly isNewTerm: boolean };
const step: fc.Arbitrary<Step> = fc.record({
  command,
  passedMs: fc.integer({ min: 0, max: 200 }),
  isNewTerm: fc.boolean(),
});

/** Applies the steps in `[from, to)` and returns their outcomes as strings. */
function run(state: ReplicatedState, steps: readonly Step[], from: number, to: number): string[] {
  let wallMs = 1000;
  let term = 1;
  const results: string[] = [];
  for (const [index, { command: stepCommand, passedMs, isNewTerm }] of steps.entries()) {
    wallMs += passedMs;
    if (isNewTerm && index % 5 === 0) term += 1;
    if (index < from || index >= to) continue;
    const entry = { index: index + 1, term, wallMs, kind: 'command' as const };
    const outcomes = applyEntry(state, { ...entry, payload: encodeCommand(stepCommand) });
    const encoded = outcomes.map(({ result, ...rest }) => ({
      ...rest,
      result: encodeResult(result).toString('hex'),
    }));
    results.push(JSON.stringify([encoded, nextDueMs(state)]));
  }
  return results;
}

test('a state restored from a snapshot equals the original and applies later entries identically', async t => {
  const steps = fc.array(step, { minLength: 5, maxLength: 60, size: 'max' });
  const property = fc.property(steps, fc.nat(), (plan, splitAt) => {
    const index = splitAt % plan.length;
    const original = createReplicatedState(limits);
    run(original, plan, 0, index);
    const capture = captureState(original);
    const before = serializeState(original);
    // Change the original state before reading its snapshot, to check that the snapshot is
    // isolated.
    const expected = run(original, plan, index, plan.length);
    const copy = restoreState(capture, original);
    t.is(serializeState(copy), before);
    t.deepEqual(run(copy, plan, index, plan.length), expected);
    t.is(serializeState(copy), serializeState(original));
  });
  await fc.assert(property, { numRuns: 300 });
});

const createFilledLog = (): LogHarness => {
  const log = new LogHarness();
  log.open();
  log.do(putKey('a', '1'), putKey('b', '2'), append('x'), acquire('l', 'x'));
  log.transact({ success: [incrementKey('n', 1)] }, { key: 'order', fingerprint: 'f' });
  return log;
};

test('StateBuilder rejects a snapshot record that is truncated or has a trailing byte', t => {
  for (const record of captureRecords(createFilledLog().state)) {
    for (let length = 0; length < record.length; length += 1) {
      t.throws(() => new StateBuilder().add(record.subarray(0, length)), {
        instanceOf: MalformedBytes,
      });
    }
    t.throws(() => new StateBuilder().add(Buffer.concat([record, Buffer.of(0)])), {
      instanceOf: MalformedBytes,
    });
  }
});

test('StateBuilder throws UnknownVariant for a snapshot record of an unknown state machine or with an unknown section name', t => {
  const unknown = [
    Buffer.from([99, 4, ...Buffer.from('keys'), 0]),
    Buffer.from([2, 7, ...Buffer.from('nothing'), 0]),
  ];
  for (const record of unknown) {
    t.throws(() => new StateBuilder().add(record), { instanceOf: UnknownVariant });
  }
});

test('StateBuilder rejects a snapshot with no header record or with two', t => {
  const [head, ...rest] = captureRecords(createFilledLog().state);
  t.truthy(head);
  const deferBuild = (records: readonly (Uint8Array | undefined)[]) => () => {
    const builder = new StateBuilder();
    for (const record of records) if (record !== undefined) builder.add(record);
    return builder.finish();
  };
  t.throws(deferBuild(rest), {
    instanceOf: MalformedBytes,
    message: 'the snapshot must contain exactly one state header',
  });
  t.throws(deferBuild([head, head, ...rest]), { instanceOf: MalformedBytes });
  t.notThrows(deferBuild([...rest, head]));
});

test('StateBuilder either loads a bit-flipped snapshot record of idempotency keys or throws MalformedBytes, never another error', t => {
  const record = captureRecords(createFilledLog().state).find(
    bytes => bytes[0] === 0 && Buffer.from(bytes.subarray(2, 6)).toString() === 'uses',
  );
  if (record === undefined) return t.fail();
  let rejectedCount = 0;
  for (let index = 0; index < record.length; index += 1) {
    const corruptedRecord = Buffer.from(record);
    corruptedRecord[index] = (corruptedRecord[index] ?? 0) ^ 1;
    const builder = new StateBuilder();
    try {
      builder.add(captureRecords(createFilledLog().state)[0] ?? Buffer.alloc(0));
      builder.add(corruptedRecord);
      builder.finish();
    } catch (error) {
      if (!(error instanceof MalformedBytes)) throw error;
      rejectedCount += 1;
    }
  }
  t.true(rejectedCount >= 5);
});

test('countKeysInRecord, summed over all records of a snapshot, equals the number of stored keys, including locks', t => {
  const count = captureRecords(createFilledLog().state).reduce(
    (sum, record) => sum + countKeysInRecord(record),
    0,
  );
  // The lock and the counter are keys too.
  t.is(count, 4);
});

test('a large state is split into snapshot records of bounded size', t => {
  const log = new LogHarness();
  log.open();
  for (let count = 0; count < 20; count += 1) {
    log.do(
      ...Array.from({ length: 500 }, (_, index) => putKey(`${count}/${index}`, 'x'.repeat(100))),
    );
  }
  const records = captureRecords(log.state);
  t.true(records.length > 15);
  for (const { length } of records) t.true(length < 70_000);
  log.restart();
  t.is(log.value('19/499'), 'x'.repeat(100));
});

test("a snapshot has no records for state machines that the cluster's feature level (command format version) does not enable yet", t => {
  const codesAt = (level: number): ReadonlySet<number> =>
    new Set(captureRecords({ ...createReplicatedState(), level }).map(([code = 0]) => code));
  // Consider only machines that write records even when they are unused.
  const newerMachines = machines.filter(
    ({ code, since }) => since > 1 && codesAt(supportedFeatureLevel).has(code),
  );
  t.true(newerMachines.length > 0);
  for (const { name, code, since } of newerMachines) t.false(codesAt(since - 1).has(code), name);
});

test("StateBuilder.level returns the snapshot's feature level (command format version) as soon as the first record is added", t => {
  const state = createReplicatedState();
  state.level = 7;
  const [first = new Uint8Array()] = captureRecords(state);
  const builder = new StateBuilder();
  t.is(builder.level, 0);
  builder.add(first);
  t.is(builder.level, 7);
});
