import { type ByteString, endOfKey, utf8BytesOf } from '../../common/codec/byte-string.ts';
import type { Answer, Condition, Operation } from '../../machines/runtime/registry.ts';
import {
  only,
  type Transaction,
  type TransactionResult,
} from '../../machines/runtime/transaction.ts';
import type { Random } from '../core/random.ts';
import type {
  StoreRange,
  StoreStep,
  StoreTransaction,
  ToldOfTransaction,
} from '../linearizability/store-operations.ts';

/**
 * A key or lease write, both as a transaction and as an operation for the linearizability check.
 */
export type StoreWrite = {
  readonly transaction: Transaction;
  readonly asked:
    | Omit<StoreTransaction, 'told'>
    | { readonly type: 'grant'; readonly ttlMs: number };
};

export type KnownOfStore = {
  /** A unique value to write. */
  readonly value: string;
  /** The TTL for new leases; 0 disables leases. */
  readonly ttlMs: number;
  readonly leases: readonly number[];
  /** The highest revision that a client has read, or 0 before the first read. */
  readonly seen: number;
};

const texts = ['s0', 's1', 's2', 's3', 's4'] as const;
const numbers = ['t0', 't1'] as const;
/** The range that covers all keys of this workload. */
const all: StoreRange = { start: 's', end: 'u' };

/** Returns a random range that covers one key, several keys or all keys. */
export function anyBounds(random: Random): StoreRange {
  const start = random.pick(texts);
  return random.pick<StoreRange>([all, all, { start, end: `${start}\0` }, { start, end: 't' }]);
}

export function randomStoreWrite(random: Random, known: KnownOfStore): StoreWrite {
  const { ttlMs } = known;
  const hasLeases = ttlMs > 0;
  if (hasLeases && random.chance(0.15)) return granting(ttlMs);
  const lease = known.leases[known.leases.length - 1 - random.below(4)];
  if (lease !== undefined && random.chance(0.06)) return writing([], [{ type: 'revoke', lease }]);
  if (random.chance(0.12)) return writing([], [{ type: 'add', key: random.pick(numbers), by: 1 }]);
  if (random.chance(0.12)) return writing([], [{ type: 'delete', ...anyBounds(random) }]);
  if (random.chance(0.2)) {
    const key = random.pick(texts);
    const revision = random.chance(0.5) ? 0 : known.seen;
    return writing([{ key, revision }], [{ type: 'put', key, value: known.value }]);
  }
  const hold = lease !== undefined && random.chance(0.5) ? { lease } : {};
  if (hasLeases && random.chance(0.15)) {
    const key = random.pick(texts);
    return writing([], [{ type: 'put', key, value: known.value, ttlMs }]);
  }
  const first = random.below(texts.length);
  const count = 1 + random.below(3);
  const keys = [...texts, ...texts].slice(first, first + count);
  const { value } = known;
  return writing(
    [],
    keys.map((key, place) => ({ type: 'put', key, value: `${value}.${place}`, ...hold })),
  );
}

function granting(ttlMs: number): StoreWrite {
  return {
    transaction: only({ op: 'leases.grant', ttlMs }),
    asked: { type: 'grant', ttlMs },
  };
}

const writing = (when: StoreTransaction['when'], steps: readonly StoreStep[]): StoreWrite => ({
  transaction: { compare: when.map(conditionOf), success: steps.map(operationOf), failure: [] },
  asked: { type: 'transaction', when, steps },
});

const conditionOf = ({ key, revision }: StoreTransaction['when'][number]): Condition => {
  const start = utf8BytesOf(key);
  return { on: 'keys.modRevision', start, end: endOfKey(start), is: '=', number: revision };
};

function operationOf(step: StoreStep): Operation {
  switch (step.type) {
    case 'put': {
      const { lease, ttlMs } = step;
      const key = utf8BytesOf(step.key);
      const value = utf8BytesOf(step.value);
      const type = 'text/plain';
      return { op: 'keys.put', key, value, type, ttlMs, lease, wantsPrevious: false };
    }
    case 'delete': {
      const [start, end] = [step.start, step.end].map(utf8BytesOf) as [ByteString, ByteString];
      return { op: 'keys.delete', start, end, wantsPrevious: false };
    }
    case 'add':
      return { op: 'keys.add', key: utf8BytesOf(step.key), by: step.by };
    case 'revoke':
      return { op: 'leases.revoke', leases: [step.lease] };
  }
}

/** Converts a transaction result to the format of the linearizability history. */
export function toldBy(result: TransactionResult): ToldOfTransaction {
  if (result.type === 'aborted') return { type: 'aborted' };
  const { succeeded, answers } = result;
  const revisions = answers.flatMap(answer => ('revision' in answer ? answer.revision : []));
  const revision = revisions.length === 0 ? undefined : Math.max(...revisions);
  return { type: 'done', succeeded, revision, found: answers.map(foundBy) };
}

function foundBy(answer: Answer): string | number | undefined {
  if (answer.op === 'keys.delete') return answer.deleted;
  if (answer.op === 'keys.add') return answer.item.value;
  return answer.op === 'leases.revoke' ? answer.ended : undefined;
}
