import { isDeepStrictEqual } from 'node:util';
import * as fc from 'fast-check';
import { encode } from '../../../src/common/codec/codec.ts';
import { bytesPerRecord } from '../../../src/machines/contract/idempotency-table.ts';
import type { JournalState } from '../../../src/machines/journal/state.ts';
import { type Command, encodeCommand } from '../../../src/machines/runtime/command.ts';
import {
  captureState,
  StateBuilder,
} from '../../../src/machines/runtime/encoding/snapshot-records.ts';
import type { Operation } from '../../../src/machines/runtime/registry.ts';
import {
  type AppliedItem,
  applyEntry,
  createReplicatedState,
  type ReplicatedState,
  stateLimits,
} from '../../../src/machines/runtime/replicated-state.ts';
import {
  createRestoredState,
  restoreBaseIndex,
} from '../../../src/machines/runtime/restored-state.ts';
import { type Result, transactionResultCodec } from '../../../src/machines/runtime/result.ts';
import { incrementKey } from '../../fixtures/commands.ts';
import { runProperty } from '../../fixtures/run-property.ts';
import { append } from './log-harness.ts';
import { RuntimeModel } from './runtime-model.ts';

/*
 * Compares the runtime with a reference model over random entries and leader changes. Results and
 * state must match, also after a snapshot, and a restore from backup must never reissue an ID.
 */

const idempotency = { retentionMinMs: 300, lifetimeMs: 3000, maxBytes: 4 * (bytesPerRecord + 20) };
const limits = { ...stateLimits, idempotency };

const operation: fc.Arbitrary<Operation> = fc.oneof(
  {
    weight: 4,
    arbitrary: fc
      .tuple(fc.constantFrom('a', 'b'), fc.integer({ min: -2, max: 2 }))
      .map(([key, by]) => incrementKey(key, by)),
  },
  {
    weight: 2,
    arbitrary: fc.integer({ min: 1, max: 3 }).map(count => append(`of ${count}`, count)),
  },
  { weight: 1, arbitrary: fc.constant({ op: 'leases.grant' as const, ttlMs: 100 }) },
  // The lock is not held, so this aborts and must roll back the earlier operations.
  {
    weight: 1,
    arbitrary: fc.constant({ op: 'keys.release' as const, lock: 'l' as never, token: 1 }),
  },
);
const item = fc
  .record({
    sequence: fc.integer({ min: 1, max: 60 }),
    name: fc.option(fc.nat({ max: 8 }), { nil: undefined }),
    use: fc.constantFrom(0, 0, 0, 1),
    success: fc.array(operation, { maxLength: 4 }),
  })
  .map(({ sequence, name, use, success }) => ({
    sequence,
    idempotency: name === undefined ? undefined : { key: `key ${name}`, fingerprint: `use ${use}` },
    transaction: { compare: [], success, failure: [] },
  }));
const step = fc.record({
  items: fc.array(item, { maxLength: 4 }),
  isLost: fc.constantFrom(false, false, false, false, true),
  ackedBelow: fc.constantFrom(0, 0, 0, 5, 20),
  passedMs: fc.constantFrom(0, 1, 50, 100, 150, 1000),
  isNewLeader: fc.constantFrom(false, false, false, true),
  /** Offset of a new leader's wall clock from the previous leader's. */
  jumpMs: fc.integer({ min: -1_000_000, max: 1_000_000 }),
  /** Whether to restore the state from a snapshot or a backup before the entry. */
  file: fc.option(fc.constantFrom('snapshot', 'snapshot', 'snapshot', 'backup'), { freq: 5 }),
});
type Step = typeof step extends fc.Arbitrary<infer T> ? T : never;

function roundTripSnapshot(state: ReplicatedState): ReplicatedState {
  const builder = new StateBuilder(limits);
  for (const record of captureState(state)) builder.add(Uint8Array.from(record));
  return builder.finish();
}

class RuntimeWithModel {
  #state = createReplicatedState(limits);
  readonly #model = new RuntimeModel({ ...idempotency, bytesPerUse: bytesPerRecord });
  #at = { index: 0, term: 1, wallMs: 2_000_000_000 };
  #session = 0;
  /** The session from before the last restore, or an ID that was never opened. */
  #lostSession = 99;

  constructor() {
    this.#open();
  }

  /** Runs one step on the runtime and on the model, and describes any mismatch. */
  run({
    items,
    isLost,
    ackedBelow,
    passedMs,
    isNewLeader,
    jumpMs,
    file,
  }: Step): string | undefined {
    const { index, term, wallMs } = this.#at;
    this.#at = isNewLeader
      ? { index, term: term + 1, wallMs: wallMs + jumpMs }
      : { index, term, wallMs: wallMs + passedMs };
    if (file !== null) this.#state = roundTripSnapshot(this.#state);
    if (file === 'backup') this.#restore();
    const session = isLost ? this.#lostSession : this.#session;
    const outcomes = this.#apply({ type: 'transact', session, ackedBelow, items });
    const expected = this.#model.transact(this.#at, session, items, ackedBelow, index =>
      encodedResultBytes(outcomes[index]?.result),
    );
    const actual = outcomes.map(({ result, hadEffect }) => ({
      result: normalize(result),
      hadEffect,
    }));
    if (!isDeepStrictEqual(actual, expected)) {
      return `${JSON.stringify(items)}: got ${JSON.stringify(actual)}, expected ${JSON.stringify(expected)}`;
    }
    return this.#compareStates();
  }

  /** Simulates restoring a new cluster from a backup. */
  #restore(): void {
    const floor = restoreBaseIndex(this.#at.index);
    this.#state = createRestoredState(this.#state, floor);
    this.#model.restore(floor);
    this.#at = { ...this.#at, index: floor, term: this.#at.term + 1 };
    this.#lostSession = this.#session;
    this.#open();
  }

  #open(): void {
    this.#apply({ type: 'openSession', nonce: 'n' });
    this.#session = this.#at.index;
    this.#model.open(this.#session);
  }

  #apply(command: Command): readonly AppliedItem[] {
    this.#at = { ...this.#at, index: this.#at.index + 1 };
    this.#model.advanceTime(this.#at);
    const entry = { ...this.#at, kind: 'command' as const, payload: encodeCommand(command) };
    return applyEntry(this.#state, entry);
  }

  #compareStates(): string | undefined {
    const { store, nowMs } = this.#model;
    const { lastSeq, byBatchId } = this.#state.states['journal'] as JournalState;
    const actual = {
      nowMs: this.#state.clock.nowMs,
      token: this.#state.token,
      lastSeq,
      batches: [...store.batches.keys()].map(id => byBatchId.get(id)),
    };
    const batches = [...store.batches.values()];
    const expected = { nowMs, token: store.token, lastSeq: store.lastSeq, batches };
    if (isDeepStrictEqual(actual, expected)) return undefined;
    return `the state is ${JSON.stringify(actual)}, expected ${JSON.stringify(expected)}`;
  }
}

function encodedResultBytes(result: Result | undefined): number {
  return result?.type === 'remembered' ? encode(transactionResultCodec, result.result).length : 0;
}

/** Reduces key results to their value and revision. The key-value tests cover the other fields. */
function normalize(result: unknown): object {
  const text = JSON.stringify(result, (_, value) =>
    value?.op === 'keys.add'
      ? { op: value.op, value: value.item.value, revision: value.revision }
      : value,
  );
  return JSON.parse(text) as object;
}

/** Returns the first mismatch between the runtime and its model, if any. */
export async function checkRuntime(runs: number): Promise<string | undefined> {
  let failure: string | undefined;
  const steps = fc.array(step, { minLength: 1, maxLength: 50, size: 'max' });
  const property = fc.property(steps, plan => {
    const pair = new RuntimeWithModel();
    for (const action of plan) {
      const mismatch = pair.run(action);
      if (mismatch === undefined) continue;
      failure = mismatch;
      return false;
    }
    return true;
  });
  const report = await runProperty(property, runs);
  return failure ?? report;
}
