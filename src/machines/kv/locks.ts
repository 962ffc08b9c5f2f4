import { encodeUtf8 } from '../../common/codec/byte-string.ts';
import { count, flag, optional } from '../../common/codec/codecs.ts';
import { quoteToken } from '../../common/tokenize.ts';
import { Aborted, type Draft } from '../contract/draft.ts';
import { condition, operation } from '../contract/machine.ts';
import { needs } from '../contract/permission.ts';
import {
  dropPrivateLeases,
  getLease,
  grantLease,
  remainingTtlCodec,
  renewLease,
  requireSharedLease,
  ttlCodec,
} from '../leases/lease-table.ts';
import { currentRevision, deleteKeys, writeKey } from './change.ts';
import { nameCodec, revisionCodec } from './item.ts';
import { withLease } from './permissions.ts';
import type { KeyRecord } from './record.ts';
import { lockKey, parseTicket, waiterKey, waitQueueRange } from './reserved.ts';
import { scanKeys } from './select.ts';
import { keysSlot } from './state.ts';

/*
 * A lock is a reserved key with a lease and a fencing token. Its value names the holder, which owns
 * the lock until the lease ends. A waiting client is stored the same way, with a ticket (its
 * arrival number in the wait queue) instead of a token.
 */

/** Maximum number of waiters per lock. */
const waitersMax = 1000;

const token = count();
const revision = revisionCodec;

type LeaseRequest = { readonly ttlMs: number | undefined; readonly lease: number | undefined };

export const acquire = operation({
  code: 7,
  input: {
    lock: nameCodec,
    holder: nameCodec,
    /**
     * TTL of a lease that is created for this lock alone. Exactly one of `ttlMs` and `lease` must
     * be set.
     */
    ttlMs: optional(ttlCodec),
    lease: optional(count({ min: 1 })),
    /** Whether to join the wait queue if another client holds the lock. */
    waits: flag,
  },
  output: {
    revision,
    /** The fencing token. Undefined while another client holds the lock. */
    token: optional(token),
    /**
     * The client's arrival number in the wait queue; undefined if it acquired the lock. `ahead` is
     * the number of waiters before it.
     */
    ticket: optional(count()),
    ahead: count(),
    lease: count(),
    ttlMs: remainingTtlCodec,
  },
  permission: ({ lock, lease }) => withLease(needs.lock('write', lock), lease),
  apply: (draft, { lock, holder, waits, ...leaseRequest }) => {
    draft.require(
      (leaseRequest.ttlMs === undefined) !== (leaseRequest.lease === undefined),
      'ttlOrLease',
    );
    const held = getLock(draft, lock);
    if (held !== undefined && held.value !== encodeUtf8(holder)) {
      draft.require(waits, 'lockHeld');
      return enqueueWaiter(draft, lock, holder, leaseRequest);
    }
    const lease = chooseLease(draft, held?.lease, leaseRequest);
    // A holder that retries after an unknown outcome keeps its existing token.
    const fencingToken = held?.token ?? draft.nextToken();
    if (held?.lease !== lease)
      grantLock(draft, lock, { value: encodeUtf8(holder), lease }, fencingToken);
    return { ...leaseResult(draft, lease), token: fencingToken, ticket: undefined, ahead: 0 };
  },
  text: ({ lock, holder, ttlMs, lease, waits }) => {
    const time = ttlMs === undefined ? `LEASE ${lease}` : String(ttlMs);
    return `ACQUIRE ${quoteToken(lock)} ${quoteToken(holder)} ${time}${waits ? ' WAIT' : ''}`;
  },
});

export const getLock = (draft: Draft, lock: string): KeyRecord | undefined =>
  draft.get(keysSlot).keys.get(lockKey(lock));

const leaseResult = (draft: Draft, lease: number) => ({
  revision: currentRevision(draft),
  lease,
  ttlMs: getLease(draft, lease)?.ttlMs ?? 0,
});

function grantLock(
  draft: Draft,
  lock: string,
  { value, lease }: Pick<KeyRecord, 'value' | 'lease'>,
  fencingToken: number,
): void {
  const before = getLock(draft, lock);
  writeKey(draft, lockKey(lock), before, { value, type: 'text/plain', lease, token: fencingToken });
  if (before !== undefined) dropPrivateLeases(draft, [before.lease]);
}

/**
 * Chooses the lease for a lock or waiter that may already have one. A granted TTL must never be
 * shortened, and the state machine does not know the remaining time, so it picks the longer lease
 * and renews it.
 */
function chooseLease(draft: Draft, held: number | undefined, leaseRequest: LeaseRequest): number {
  const { ttlMs, lease } = leaseRequest;
  const requestedMs = lease === undefined ? (ttlMs ?? 0) : requireSharedLease(draft, lease).ttlMs;
  const existing = held === undefined ? undefined : getLease(draft, held);
  if (held === undefined || existing === undefined) return grantOrRenewLease(draft, leaseRequest);
  const shouldReplace =
    lease === undefined
      ? !existing.isPrivate && requestedMs > existing.ttlMs
      : requestedMs >= existing.ttlMs;
  if (shouldReplace) return grantOrRenewLease(draft, leaseRequest);
  renewLease(
    draft,
    held,
    existing.isPrivate ? Math.max(existing.ttlMs, requestedMs) : existing.ttlMs,
  );
  return held;
}

/** Renews the requested lease or, if none was given, grants a new lease for this lock alone. */
function grantOrRenewLease(draft: Draft, { ttlMs = 1, lease }: LeaseRequest): number {
  if (lease === undefined) return grantLease(draft, { ttlMs, isPrivate: true });
  renewLease(draft, lease);
  return lease;
}

function enqueueWaiter(draft: Draft, lock: string, holder: string, leaseRequest: LeaseRequest) {
  const value = encodeUtf8(holder);
  const waiterRange = waitQueueRange(lock);
  const waiters = [...scanKeys(draft.get(keysSlot), waiterRange)];
  const existing = waiters.find(([, waiter]) => waiter.value === value);
  const ticket = existing === undefined ? newTicket(draft, lock) : parseTicket(existing[0]);
  const key = waiterKey(lock, ticket);
  const before = existing?.[1].lease;
  const lease = chooseLease(draft, before, leaseRequest);
  if (lease !== before) {
    writeKey(draft, key, existing?.[1], { value, type: 'text/plain', lease, token: 0 });
    if (before !== undefined) dropPrivateLeases(draft, [before]);
  }
  const ahead = draft.get(keysSlot).keys.count(waiterRange.start, key);
  return { ...leaseResult(draft, lease), token: undefined, ticket, ahead };
}

function newTicket(draft: Draft, lock: string): number {
  const { start, end } = waitQueueRange(lock);
  draft.require(draft.get(keysSlot).keys.count(start, end) < waitersMax, 'lineTooLong');
  return draft.nextToken();
}

/** Grants a free lock to the first waiter with a live lease, and renews that lease. */
export function grantToNextWaiter(draft: Draft, lock: string): void {
  for (const [key, waiter] of scanKeys(draft.get(keysSlot), waitQueueRange(lock))) {
    if (getLease(draft, waiter.lease) === undefined) continue;
    deleteKeys(draft, [[key, waiter]]);
    grantLock(draft, lock, waiter, draft.nextToken());
    renewLease(draft, waiter.lease);
    return;
  }
}

/** Returns the lock's record. Aborts unless the lock is held under this token. */
function requireLockHeld(draft: Draft, lock: string, held: number): KeyRecord {
  const record = getLock(draft, lock);
  if (record?.token !== held) throw new Aborted('staleToken');
  return record;
}

export const renew = operation({
  code: 8,
  input: { lock: nameCodec, token, ttlMs: ttlCodec },
  output: { revision, token, lease: count(), ttlMs: remainingTtlCodec },
  permission: ({ lock }) => needs.lock('write', lock),
  apply: (draft, { lock, token, ttlMs }) => {
    const { lease } = requireLockHeld(draft, lock, token);
    // A shared lease keeps its TTL, because other keys may be attached to it.
    renewLease(draft, lease, getLease(draft, lease)?.isPrivate ? ttlMs : undefined);
    return { ...leaseResult(draft, lease), token };
  },
  text: ({ lock, token, ttlMs }) => `RENEW ${quoteToken(lock)} ${token} ${ttlMs}`,
});

export const release = operation({
  code: 9,
  input: { lock: nameCodec, token },
  output: { revision },
  permission: ({ lock }) => needs.lock('write', lock),
  apply: (draft, { lock, token }) => {
    const record = requireLockHeld(draft, lock, token);
    deleteKeys(draft, [[lockKey(lock), record]]);
    dropPrivateLeases(draft, [record.lease]);
    grantToNextWaiter(draft, lock);
    return { revision: currentRevision(draft) };
  },
  text: ({ lock, token }) => `RELEASE ${quoteToken(lock)} ${token}`,
});

/** Removes a waiter from a lock's wait queue. */
export const leave = operation({
  code: 10,
  input: { lock: nameCodec, ticket: count() },
  output: {
    revision,
    /** False if the waiter was no longer in the queue. It may have acquired the lock. */
    hasLeft: flag,
  },
  permission: ({ lock }) => needs.lock('write', lock),
  apply: (draft, { lock, ticket }) => {
    const key = waiterKey(lock, ticket);
    const waiter = draft.get(keysSlot).keys.get(key);
    if (waiter !== undefined) {
      deleteKeys(draft, [[key, waiter]]);
      dropPrivateLeases(draft, [waiter.lease]);
    }
    return { revision: currentRevision(draft), hasLeft: waiter !== undefined };
  },
  text: ({ lock, ticket }) => `LEAVE ${quoteToken(lock)} ${ticket}`,
});

/** Aborts the transaction unless the lock is held under this token. */
export const guard = operation({
  code: 11,
  input: { lock: nameCodec, token },
  output: { revision },
  permission: ({ lock }) => needs.lock('read', lock),
  apply: (draft, { lock, token }) => {
    requireLockHeld(draft, lock, token);
    return { revision: currentRevision(draft) };
  },
  text: ({ lock, token }) => `GUARD ${quoteToken(lock)} ${token}`,
});

/** True if the lock is held under this token. */
export const tokenIs = condition({
  code: 6,
  input: { lock: nameCodec, token },
  permission: ({ lock }) => needs.lock('read', lock),
  holds: (draft, { lock, token }) => getLock(draft, lock)?.token === token,
});
