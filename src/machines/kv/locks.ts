import { encodeUtf8 } from '../../common/codec/byte-string.ts';
import { count, flag, optional } from '../../common/codec/codecs.ts';
import { featureLevels } from '../../common/feature-levels.ts';
import { quoteToken } from '../../common/tokenize.ts';
import { Aborted, type Draft, getState } from '../contract/draft.ts';
import { condition, operation, unitCost } from '../contract/machine.ts';
import { noResultBytes } from '../contract/memory-estimate.ts';
import { needs } from '../contract/permission.ts';
import { refused, remedyWithReserve } from '../contract/when-full.ts';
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
import { lockKey, parseWaitTicket, waiterKey, waitQueueRange } from './reserved.ts';
import { countKeys, scanKeys } from './select.ts';
import { keysSlot } from './state.ts';

/*
 * A lock is a reserved key with a lease and a fencing token. Its value names the holder, which owns
 * the lock until the lease ends. A waiting client is stored the same way, with a ticket (its
 * arrival number in the wait queue) instead of a token.
 */

/** Maximum number of waiters per lock. */
const waitersPerLockMax = 1000;

const token = count();
const revision = revisionCodec;

type LeaseRequest = { readonly ttlMs: number | undefined; readonly lease: number | undefined };

export const acquireLock = operation({
  code: 7,
  since: featureLevels.initial,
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
  proposedBy: 'client',
  isAudited: false,
  whenFull: refused,
  resultBytes: noResultBytes,
  cost: ({ lock, waits }, states) =>
    1 + (waits ? countKeys(getState(states, keysSlot), waitQueueRange(lock)) : 0),
  apply: (draft, { lock, holder, waits, ...leaseRequest }) => {
    draft.require(
      (leaseRequest.ttlMs === undefined) !== (leaseRequest.lease === undefined),
      'ttlOrLease',
    );
    const heldLock = getLock(draft, lock);
    if (heldLock !== undefined && heldLock.value !== encodeUtf8(holder)) {
      draft.require(waits, 'lockHeld');
      return enqueueWaiter(draft, lock, holder, leaseRequest);
    }
    const lease = chooseLease(draft, heldLock?.lease, leaseRequest);
    // A holder that retries after an unknown outcome keeps its existing token.
    const fencingToken = heldLock?.token ?? draft.nextToken();
    if (heldLock?.lease !== lease)
      grantLock(draft, lock, { value: encodeUtf8(holder), lease }, fencingToken);
    return { ...leaseResult(draft, lease), token: fencingToken, ticket: undefined, ahead: 0 };
  },
  text: ({ lock, holder, ttlMs, lease, waits }) => {
    const leaseClause = ttlMs === undefined ? `LEASE ${lease}` : String(ttlMs);
    return `ACQUIRE ${quoteToken(lock)} ${quoteToken(holder)} ${leaseClause}${waits ? ' WAIT' : ''}`;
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
  const previousRecord = getLock(draft, lock);
  writeKey(draft, lockKey(lock), previousRecord, {
    value,
    type: 'text/plain',
    lease,
    token: fencingToken,
  });
  if (previousRecord !== undefined) dropPrivateLeases(draft, [previousRecord.lease]);
}

/**
 * Chooses the lease for a lock or waiter that may already have one. A granted TTL must never be
 * shortened, and the state machine does not know the remaining time, so it picks the longer lease
 * and renews it.
 */
function chooseLease(
  draft: Draft,
  currentLeaseId: number | undefined,
  leaseRequest: LeaseRequest,
): number {
  const { ttlMs, lease } = leaseRequest;
  const requestedTtlMs =
    lease === undefined ? (ttlMs ?? 0) : requireSharedLease(draft, lease).ttlMs;
  const existingLease = currentLeaseId === undefined ? undefined : getLease(draft, currentLeaseId);
  if (currentLeaseId === undefined || existingLease === undefined)
    return grantOrRenewLease(draft, leaseRequest);
  const shouldReplace =
    lease === undefined
      ? !existingLease.isPrivate && requestedTtlMs > existingLease.ttlMs
      : requestedTtlMs >= existingLease.ttlMs;
  if (shouldReplace) return grantOrRenewLease(draft, leaseRequest);
  renewLease(
    draft,
    currentLeaseId,
    existingLease.isPrivate ? Math.max(existingLease.ttlMs, requestedTtlMs) : existingLease.ttlMs,
  );
  return currentLeaseId;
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
  const existingWaiter = waiters.find(([, waiter]) => waiter.value === value);
  const ticket =
    existingWaiter === undefined
      ? issueWaitTicket(draft, lock)
      : parseWaitTicket(existingWaiter[0]);
  const key = waiterKey(lock, ticket);
  const previousLeaseId = existingWaiter?.[1].lease;
  const lease = chooseLease(draft, previousLeaseId, leaseRequest);
  if (lease !== previousLeaseId) {
    writeKey(draft, key, existingWaiter?.[1], { value, type: 'text/plain', lease, token: 0 });
    if (previousLeaseId !== undefined) dropPrivateLeases(draft, [previousLeaseId]);
  }
  const waitersAhead = draft.get(keysSlot).keys.count(waiterRange.start, key);
  return { ...leaseResult(draft, lease), token: undefined, ticket, ahead: waitersAhead };
}

function issueWaitTicket(draft: Draft, lock: string): number {
  const { start, end } = waitQueueRange(lock);
  draft.require(draft.get(keysSlot).keys.count(start, end) < waitersPerLockMax, 'lineTooLong');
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
function requireLockHeld(draft: Draft, lock: string, fencingToken: number): KeyRecord {
  const record = getLock(draft, lock);
  if (record?.token !== fencingToken) throw new Aborted('staleToken');
  return record;
}

export const renewLock = operation({
  code: 8,
  since: featureLevels.initial,
  input: { lock: nameCodec, token, ttlMs: ttlCodec },
  output: { revision, token, lease: count(), ttlMs: remainingTtlCodec },
  permission: ({ lock }) => needs.lock('write', lock),
  proposedBy: 'client',
  isAudited: false,
  whenFull: remedyWithReserve,
  resultBytes: noResultBytes,
  cost: unitCost,
  apply: (draft, { lock, token, ttlMs }) => {
    const { lease } = requireLockHeld(draft, lock, token);
    // A shared lease keeps its TTL, because other keys may be attached to it.
    renewLease(draft, lease, getLease(draft, lease)?.isPrivate ? ttlMs : undefined);
    return { ...leaseResult(draft, lease), token };
  },
  text: ({ lock, token, ttlMs }) => `RENEW ${quoteToken(lock)} ${token} ${ttlMs}`,
});

export const releaseLock = operation({
  code: 9,
  since: featureLevels.initial,
  input: { lock: nameCodec, token },
  output: { revision },
  permission: ({ lock }) => needs.lock('write', lock),
  proposedBy: 'client',
  isAudited: false,
  whenFull: remedyWithReserve,
  resultBytes: noResultBytes,
  cost: unitCost,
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
export const leaveWaitQueue = operation({
  code: 10,
  since: featureLevels.initial,
  input: { lock: nameCodec, ticket: count() },
  output: {
    revision,
    /** False if the waiter was no longer in the queue. It may have acquired the lock. */
    hasLeft: flag,
  },
  permission: ({ lock }) => needs.lock('write', lock),
  proposedBy: 'client',
  isAudited: false,
  whenFull: remedyWithReserve,
  resultBytes: noResultBytes,
  cost: unitCost,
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
export const guardLock = operation({
  code: 11,
  since: featureLevels.initial,
  input: { lock: nameCodec, token },
  output: { revision },
  permission: ({ lock }) => needs.lock('read', lock),
  proposedBy: 'client',
  isAudited: false,
  whenFull: remedyWithReserve,
  resultBytes: noResultBytes,
  cost: unitCost,
  apply: (draft, { lock, token }) => {
    requireLockHeld(draft, lock, token);
    return { revision: currentRevision(draft) };
  },
  text: ({ lock, token }) => `GUARD ${quoteToken(lock)} ${token}`,
});

/** True if the lock is held under this token. */
export const lockTokenCondition = condition({
  code: 6,
  input: { lock: nameCodec, token },
  permission: ({ lock }) => needs.lock('read', lock),
  cost: unitCost,
  holds: (draft, { lock, token }) => getLock(draft, lock)?.token === token,
});
