import * as fc from 'fast-check';
import { type ByteString, endOfKey, endOfPrefix } from '../../../src/common/codec/byte-string.ts';
import type { Operation } from '../../../src/machines/runtime/registry.ts';
import { getKeysData } from '../../../src/simulation/models/keys/data.ts';
import { getLeases } from '../../../src/simulation/models/keys/leases-model.ts';
import type { ModelDraft } from '../../../src/simulation/models/model-draft.ts';
import { runModelOperation } from '../../../src/simulation/models/model-transaction.ts';
import type { ModelHarness } from './model-harness.ts';

/*
 * Generates random transactions for the machines and their reference models. A step's lease, token
 * or ticket is resolved against the current state, or is deliberately invalid.
 */

const bytes = (text: string): ByteString => text as ByteString;
const keyNames = ['a', 'aa', 'a\u00ff', 'a\u00ff\u00ff', 'b', '\u00ff', 'n'].map(bytes);
const values = ['', '1', '12', 'x', '\u00ff'].map(bytes);
export const lockNames = ['l', 'l\0', 'm'];
const holders = ['x', 'y', 'z', 'ü'];

export const bounds = fc.oneof(
  fc.constant({ start: bytes(''), end: bytes('') }),
  fc.constantFrom(...keyNames).map(key => ({ start: key, end: endOfKey(key) })),
  fc.constantFrom(...keyNames).map(key => ({ start: key, end: endOfPrefix(key) })),
  fc.record({ start: fc.constantFrom(...keyNames), end: fc.constantFrom(...keyNames) }),
);
const key = fc.constantFrom(...keyNames);
const ttlMs = fc.constantFrom(10, 20, 30);
const lock = fc.constantFrom(...lockNames);
/** An index into the existing leases. */
const pick = fc.nat(6);
const leaseChoice = fc.oneof(
  fc.constant({}),
  ttlMs.map(ms => ({ ttlMs: ms })),
  pick.map(nth => ({ nth })),
);

const kinds = {
  put: fc.record({
    key,
    value: fc.constantFrom(...values),
    hold: leaseChoice,
    wantsPrevious: fc.boolean(),
  }),
  delete: fc.record({ bounds, wantsPrevious: fc.boolean() }),
  range: fc.record({ bounds, limit: fc.nat(3) }),
  add: fc.record({ key, by: fc.integer({ min: -9, max: 9 }) }),
  grant: fc.record({ ttlMs }),
  revoke: fc.record({ picks: fc.array(pick, { maxLength: 3 }) }),
  expire: fc.record({ picks: fc.array(pick, { maxLength: 3 }), isStale: fc.boolean() }),
  acquire: fc.record({
    lock,
    holder: fc.constantFrom(...holders),
    hold: leaseChoice,
    waits: fc.boolean(),
  }),
  renew: fc.record({ lock, ttlMs, isRight: fc.boolean() }),
  release: fc.record({ lock, isRight: fc.boolean() }),
  leave: fc.record({ lock, nth: fc.nat(2) }),
  guard: fc.record({ lock, isRight: fc.boolean() }),
};
type Kinds = typeof kinds;
type Step = {
  [Kind in keyof Kinds]: { readonly kind: Kind } & (Kinds[Kind] extends fc.Arbitrary<infer Fields>
    ? Fields
    : never);
}[keyof Kinds];

const weights: Partial<Record<keyof Kinds, number>> = { put: 4, acquire: 5, release: 2, grant: 2 };
const step = fc.oneof(
  ...Object.entries(kinds).map(([kind, fields]) => ({
    weight: weights[kind as keyof Kinds] ?? 1,
    arbitrary: (fields as fc.Arbitrary<object>).map(rest => ({ kind, ...rest }) as Step),
  })),
);
export const transaction = fc.array(step, { minLength: 1, maxLength: 4 });

type LeaseRequest = { readonly ttlMs: number | undefined; readonly lease: number | undefined };
/** The resolved operations, and their expected results or abort reason. */
type ResolvedTransaction = {
  readonly operations: Operation[];
  readonly expected: object[] | string;
};

export function runOnModel(model: ModelHarness, steps: readonly Step[]): ResolvedTransaction {
  const operations: Operation[] = [];
  const expected = model.run(draft =>
    steps.map(step => {
      const operation = toOperation(draft, step);
      operations.push(operation);
      return runModelOperation(draft, operation);
    }),
  );
  return { operations, expected };
}

const invalidId = 999_999;

function toOperation(draft: ModelDraft, step: Step): Operation {
  switch (step.kind) {
    case 'put': {
      const { key, value, wantsPrevious } = step;
      const leaseChoice = resolveLease(draft, step.hold);
      return { op: 'keys.put', key, value, type: 'text/plain', ...leaseChoice, wantsPrevious };
    }
    case 'delete':
      return { op: 'keys.delete', ...step.bounds, wantsPrevious: step.wantsPrevious };
    case 'range':
      return { op: 'keys.range', ...step.bounds, limit: step.limit, withValues: true };
    case 'add':
      return { op: 'keys.add', key: step.key, by: step.by };
    case 'grant':
      return { op: 'leases.grant', ttlMs: step.ttlMs };
    case 'revoke':
    case 'expire':
      return toLeaseEndOperation(draft, step);
    default:
      return toLockOperation(draft, step);
  }
}

function toLeaseEndOperation(
  draft: ModelDraft,
  { picks, ...step }: Extract<Step, { kind: 'revoke' | 'expire' }>,
): Operation {
  const grantedLeases = getLeases(draft);
  const pickedLeases = picks.map(nth => leaseAt(nth, [...grantedLeases.keys()]));
  if (step.kind === 'revoke') return { op: 'leases.revoke', leases: pickedLeases };
  const expired = pickedLeases.map(lease => {
    const renewals = grantedLeases.get(lease)?.renewals ?? 0;
    return { lease, renewals: step.isStale ? renewals + 1 : renewals };
  });
  return { op: 'leases.expire', leases: expired };
}

const leaseAt = (nth: number, all: readonly number[]): number => all[nth] ?? invalidId;

function resolveLease(
  draft: ModelDraft,
  leaseChoice: { ttlMs?: number; nth?: number },
): LeaseRequest {
  if (leaseChoice.nth === undefined) return { ttlMs: leaseChoice.ttlMs, lease: undefined };
  // Prefer shared leases, because attaching to a private one aborts.
  const candidates = [...getLeases(draft)].filter(
    ([, { isPrivate }]) => !isPrivate || leaseChoice.nth === 0,
  );
  const lease = leaseAt(
    leaseChoice.nth,
    candidates.map(([lease]) => lease),
  );
  return { ttlMs: undefined, lease };
}

function toLockOperation(
  draft: ModelDraft,
  step: Extract<Step, { kind: 'acquire' | 'renew' | 'release' | 'leave' | 'guard' }>,
): Operation {
  const { locks, waitQueues } = getKeysData(draft);
  const { lock } = step;
  if (step.kind === 'acquire') {
    const { holder, waits } = step;
    return { op: 'keys.acquire', lock, holder, waits, ...resolveLease(draft, step.hold) };
  }
  if (step.kind === 'leave') {
    const ticket = waitQueues.get(lock)?.[step.nth]?.ticket ?? invalidId;
    return { op: 'keys.leave', lock, ticket };
  }
  const token = step.isRight ? (locks.get(lock)?.token ?? invalidId) : invalidId;
  if (step.kind === 'renew') return { op: 'keys.renew', lock, token, ttlMs: step.ttlMs };
  return { op: step.kind === 'guard' ? 'keys.guard' : 'keys.release', lock, token };
}
