import { type ByteString, encodeUtf8, endOfKey } from '../../common/codec/byte-string.ts';
import type { Condition, Operation, OperationResult } from '../../machines/runtime/registry.ts';
import {
  singleOperation,
  type Transaction,
  type TransactionResult,
} from '../../machines/runtime/transaction.ts';
import type { Random } from '../core/random.ts';
import type {
  ObservedResult,
  StoreRange,
  StoreStep,
  StoreTransaction,
} from '../linearizability/store-operations.ts';

/**
 * A key or lease write, both as a transaction and as an operation for the linearizability check.
 */
export type StoreWrite = {
  readonly transaction: Transaction;
  readonly request:
    | Omit<StoreTransaction, 'result'>
    | { readonly type: 'grant'; readonly ttlMs: number };
  /** Converts the result. Defaults to `toObservedResult`. */
  readonly observe?: (result: TransactionResult) => ObservedResult;
};

export type StoreWriteContext = {
  /** A unique value to write. */
  readonly value: string;
  /** The TTL for new leases; 0 disables leases. */
  readonly ttlMs: number;
  readonly leases: readonly number[];
  /** The highest revision that a client has read, or 0 before the first read. */
  readonly newestReadRevision: number;
};

const stringKeys = ['s0', 's1', 's2', 's3', 's4'] as const;
const counterKeys = ['t0', 't1'] as const;
/** The range that covers all keys of this workload. */
const fullRange: StoreRange = { start: 's', end: 'u' };

/** Returns a random range that covers one key, several keys or all keys. */
export function randomBounds(random: Random): StoreRange {
  const start = random.pick(stringKeys);
  return random.pick<StoreRange>([
    fullRange,
    fullRange,
    { start, end: `${start}\0` },
    { start, end: 't' },
  ]);
}

export function randomStoreWrite(random: Random, context: StoreWriteContext): StoreWrite {
  const { ttlMs } = context;
  const hasLeases = ttlMs > 0;
  if (hasLeases && random.chance(0.15)) return createGrant(ttlMs);
  const lease = context.leases[context.leases.length - 1 - random.below(4)];
  if (lease !== undefined && random.chance(0.06))
    return createWrite([], [{ type: 'revoke', lease }]);
  if (random.chance(0.12))
    return createWrite([], [{ type: 'add', key: random.pick(counterKeys), by: 1 }]);
  if (random.chance(0.12)) return createWrite([], [{ type: 'delete', ...randomBounds(random) }]);
  if (random.chance(0.2)) {
    const key = random.pick(stringKeys);
    const revision = random.chance(0.5) ? 0 : context.newestReadRevision;
    return createWrite([{ key, revision }], [{ type: 'put', key, value: context.value }]);
  }
  const leaseOptions = lease !== undefined && random.chance(0.5) ? { lease } : {};
  if (hasLeases && random.chance(0.15)) {
    const key = random.pick(stringKeys);
    return createWrite([], [{ type: 'put', key, value: context.value, ttlMs }]);
  }
  const firstKeyIndex = random.below(stringKeys.length);
  const count = 1 + random.below(3);
  const keys = [...stringKeys, ...stringKeys].slice(firstKeyIndex, firstKeyIndex + count);
  const { value } = context;
  return createWrite(
    [],
    keys.map((key, index) => ({ type: 'put', key, value: `${value}.${index}`, ...leaseOptions })),
  );
}

function createGrant(ttlMs: number): StoreWrite {
  return {
    transaction: singleOperation({ op: 'leases.grant', ttlMs }),
    request: { type: 'grant', ttlMs },
  };
}

const createWrite = (
  conditions: StoreTransaction['conditions'],
  steps: readonly StoreStep[],
): StoreWrite => ({
  transaction: {
    compare: conditions.map(toCondition),
    success: steps.map(toOperation),
    failure: [],
  },
  request: { type: 'transaction', conditions, steps },
});

const toCondition = ({ key, revision }: StoreTransaction['conditions'][number]): Condition => {
  const start = encodeUtf8(key);
  return { on: 'keys.modRevision', start, end: endOfKey(start), is: '=', number: revision };
};

function toOperation(step: StoreStep): Operation {
  switch (step.type) {
    case 'put': {
      const { lease, ttlMs } = step;
      const key = encodeUtf8(step.key);
      const value = encodeUtf8(step.value);
      const type = 'text/plain';
      return { op: 'keys.put', key, value, type, ttlMs, lease, wantsPrevious: false };
    }
    case 'delete': {
      const [start, end] = [step.start, step.end].map(encodeUtf8) as [ByteString, ByteString];
      return { op: 'keys.delete', start, end, wantsPrevious: false };
    }
    case 'add':
      return { op: 'keys.add', key: encodeUtf8(step.key), by: step.by };
    case 'revoke':
      return { op: 'leases.revoke', leases: [step.lease] };
  }
}

/** Converts a transaction result to the format of the linearizability history. */
export function toObservedResult(result: TransactionResult): ObservedResult {
  if (result.type === 'aborted') return { type: 'aborted' };
  const { succeeded, answers: results } = result;
  const revisions = results.flatMap(operationResult =>
    'revision' in operationResult ? operationResult.revision : [],
  );
  const revision = revisions.length === 0 ? undefined : Math.max(...revisions);
  return { type: 'done', succeeded, revision, found: results.map(toStepResult) };
}

function toStepResult(operationResult: OperationResult): string | number | undefined {
  if (operationResult.op === 'keys.delete') return operationResult.deleted;
  if (operationResult.op === 'keys.add') return operationResult.item.value;
  return operationResult.op === 'leases.revoke' ? operationResult.ended : undefined;
}
