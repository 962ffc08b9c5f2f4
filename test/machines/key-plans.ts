import fc from 'fast-check';
import { type ByteString, endOfKey, endOfPrefix } from '../../src/common/codec/byte-string.ts';
import type { Operation } from '../../src/machines/runtime/registry.ts';
import { keysDataOf } from '../../src/simulation/models/keys-data.ts';
import { grantedIn } from '../../src/simulation/models/leases-model.ts';
import type { ModelDraft } from '../../src/simulation/models/model-draft.ts';
import { operate } from '../../src/simulation/models/model-transaction.ts';
import type { ModelStage } from './model-stage.ts';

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
const hold = fc.oneof(
  fc.constant({}),
  ttlMs.map(ms => ({ ttlMs: ms })),
  pick.map(nth => ({ nth })),
);

const kinds = {
  put: fc.record({ key, value: fc.constantFrom(...values), hold, wantsPrevious: fc.boolean() }),
  delete: fc.record({ bounds, wantsPrevious: fc.boolean() }),
  range: fc.record({ bounds, limit: fc.nat(3) }),
  add: fc.record({ key, by: fc.integer({ min: -9, max: 9 }) }),
  grant: fc.record({ ttlMs }),
  revoke: fc.record({ picks: fc.array(pick, { maxLength: 3 }) }),
  expire: fc.record({ picks: fc.array(pick, { maxLength: 3 }), isStale: fc.boolean() }),
  acquire: fc.record({ lock, holder: fc.constantFrom(...holders), hold, waits: fc.boolean() }),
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

type Hold = { readonly ttlMs: number | undefined; readonly lease: number | undefined };
/** The resolved operations, and their expected results or abort reason. */
type Played = { readonly operations: Operation[]; readonly expected: object[] | string };

export function play(model: ModelStage, steps: readonly Step[]): Played {
  const operations: Operation[] = [];
  const expected = model.run(draft =>
    steps.map(step => {
      const operation = operationOf(draft, step);
      operations.push(operation);
      return operate(draft, operation);
    }),
  );
  return { operations, expected };
}

const wrong = 999_999;

function operationOf(draft: ModelDraft, step: Step): Operation {
  switch (step.kind) {
    case 'put': {
      const { key, value, wantsPrevious } = step;
      const hold = holdOf(draft, step.hold);
      return { op: 'keys.put', key, value, type: 'text/plain', ...hold, wantsPrevious };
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
      return endOf(draft, step);
    default:
      return lockOperationOf(draft, step);
  }
}

function endOf(
  draft: ModelDraft,
  { picks, ...step }: Extract<Step, { kind: 'revoke' | 'expire' }>,
): Operation {
  const granted = grantedIn(draft);
  const picked = picks.map(nth => leaseAt(nth, [...granted.keys()]));
  if (step.kind === 'revoke') return { op: 'leases.revoke', leases: picked };
  const over = picked.map(lease => {
    const renewals = granted.get(lease)?.renewals ?? 0;
    return { lease, renewals: step.isStale ? renewals + 1 : renewals };
  });
  return { op: 'leases.expire', leases: over };
}

const leaseAt = (nth: number, all: readonly number[]): number => all[nth] ?? wrong;

function holdOf(draft: ModelDraft, hold: { ttlMs?: number; nth?: number }): Hold {
  if (hold.nth === undefined) return { ttlMs: hold.ttlMs, lease: undefined };
  // Prefer shared leases, because attaching to a private one aborts.
  const named = [...grantedIn(draft)].filter(([, { isPrivate }]) => !isPrivate || hold.nth === 0);
  const lease = leaseAt(
    hold.nth,
    named.map(([lease]) => lease),
  );
  return { ttlMs: undefined, lease };
}

function lockOperationOf(
  draft: ModelDraft,
  step: Extract<Step, { kind: 'acquire' | 'renew' | 'release' | 'leave' | 'guard' }>,
): Operation {
  const { locks, lines } = keysDataOf(draft);
  const { lock } = step;
  if (step.kind === 'acquire') {
    const { holder, waits } = step;
    return { op: 'keys.acquire', lock, holder, waits, ...holdOf(draft, step.hold) };
  }
  if (step.kind === 'leave') {
    const ticket = lines.get(lock)?.[step.nth]?.ticket ?? wrong;
    return { op: 'keys.leave', lock, ticket };
  }
  const token = step.isRight ? (locks.get(lock)?.token ?? wrong) : wrong;
  if (step.kind === 'renew') return { op: 'keys.renew', lock, token, ttlMs: step.ttlMs };
  return { op: step.kind === 'guard' ? 'keys.guard' : 'keys.release', lock, token };
}
