import type { MachineModel } from '../model.ts';
import { ModelAborted, type ModelDraft, withKey } from '../model-draft.ts';
import {
  getKeysData,
  getRevision,
  type KeysData,
  type LockData,
  markChanged,
  type WaiterData,
} from './data.ts';
import {
  endPrivateLease,
  getLeases,
  grantLease,
  renewLease,
  requireLease,
  requireSharedLease,
} from './leases-model.ts';

type LeaseOptions = { readonly ttlMs: number | undefined; readonly lease: number | undefined };
type LockOperations = Pick<
  MachineModel<'keys'>['operations'],
  'keys.acquire' | 'keys.renew' | 'keys.release' | 'keys.leave' | 'keys.guard'
>;

const getWaiters = (draft: ModelDraft, lock: string): readonly WaiterData[] =>
  getKeysData(draft).waitQueues.get(lock) ?? [];

const getLock = (draft: ModelDraft, lock: string): LockData | undefined =>
  getKeysData(draft).locks.get(lock);

/** Returns the lock if it is held with this fencing token, and otherwise aborts the transaction. */
function requireLock(draft: ModelDraft, lock: string, token: number): LockData {
  const currentLock = getLock(draft, lock);
  if (currentLock?.token !== token) throw new ModelAborted('staleToken');
  return currentLock;
}

function setWaiters(draft: ModelDraft, lock: string, waiters: readonly WaiterData[]): void {
  markChanged(draft, { waitQueues: withKey(getKeysData(draft).waitQueues, lock, waiters) });
}

function grantLock(draft: ModelDraft, lock: string, fields: Omit<LockData, 'revision'>): void {
  markChanged(draft, {});
  const revision = getRevision(draft);
  markChanged(draft, { locks: withKey(getKeysData(draft).locks, lock, { ...fields, revision }) });
}

function releaseLock(draft: ModelDraft, lock: string): void {
  markChanged(draft, { locks: withKey(getKeysData(draft).locks, lock, undefined) });
}

/** Grants the lock to the first waiter with a live lease and renews that lease. */
function grantToNextWaiter(draft: ModelDraft, lock: string): void {
  const waiters = getWaiters(draft, lock);
  const nextWaiter = waiters.find(({ lease }) => getLeases(draft).has(lease));
  if (nextWaiter === undefined) return;
  setWaiters(
    draft,
    lock,
    waiters.filter(waiter => waiter !== nextWaiter),
  );
  const { holder, lease } = nextWaiter;
  grantLock(draft, lock, { holder, lease, token: draft.nextToken() });
  renewLease(draft, lease);
}

/** Returns the lease for a lock holder or waiter: the longer of the existing and requested ones. */
function resolveLease(
  draft: ModelDraft,
  previousLeaseId: number | undefined,
  leaseOptions: LeaseOptions,
): number {
  const { ttlMs = 0, lease } = leaseOptions;
  const requestedTtlMs = lease === undefined ? ttlMs : requireSharedLease(draft, lease).ttlMs;
  const existingLease = getLeases(draft).get(previousLeaseId ?? 0);
  const useRequestedLease = (): number => {
    if (lease === undefined) return grantLease(draft, requestedTtlMs, true);
    renewLease(draft, lease);
    return lease;
  };
  if (previousLeaseId === undefined || existingLease === undefined) return useRequestedLease();
  if (lease !== undefined && requestedTtlMs >= existingLease.ttlMs) return useRequestedLease();
  if (lease === undefined && !existingLease.isPrivate && requestedTtlMs > existingLease.ttlMs)
    return useRequestedLease();
  renewLease(
    draft,
    previousLeaseId,
    existingLease.isPrivate ? Math.max(existingLease.ttlMs, requestedTtlMs) : existingLease.ttlMs,
  );
  return previousLeaseId;
}

const toLockResult = (draft: ModelDraft, lease: number) => ({
  revision: getRevision(draft),
  lease,
  ttlMs: requireLease(draft, lease).ttlMs,
});

function enqueueWaiter(
  draft: ModelDraft,
  lock: string,
  holder: string,
  leaseOptions: LeaseOptions,
) {
  const waiters = getWaiters(draft, lock);
  const existingWaiter = waiters.find(waiter => waiter.holder === holder);
  const ticket = existingWaiter?.ticket ?? draft.nextToken();
  const lease = resolveLease(draft, existingWaiter?.lease, leaseOptions);
  const waiter = { holder, ticket, lease };
  if (existingWaiter === undefined) setWaiters(draft, lock, [...waiters, waiter]);
  else if (existingWaiter.lease !== lease) {
    setWaiters(
      draft,
      lock,
      waiters.map(other => (other === existingWaiter ? waiter : other)),
    );
    endPrivateLease(draft, existingWaiter.lease);
  }
  const waitersAhead = getWaiters(draft, lock).findIndex(other => other.ticket === ticket);
  return { ...toLockResult(draft, lease), token: undefined, ticket, ahead: waitersAhead };
}

/** Removes an ended lease's waiters and locks, then passes the locks on in order of name. */
export function releaseLeaseLocks(draft: ModelDraft, lease: number): void {
  const { waitQueues, locks } = getKeysData(draft);
  for (const [lock, waiters] of waitQueues) {
    const otherWaiters = waiters.filter(waiter => waiter.lease !== lease);
    if (otherWaiters.length < waiters.length) setWaiters(draft, lock, otherWaiters);
  }
  const freedLocks = [...locks].filter(([, lock]) => lock.lease === lease).map(([name]) => name);
  for (const lock of freedLocks) releaseLock(draft, lock);
  for (const lock of freedLocks.sort((a, b) => (a < b ? -1 : 1))) grantToNextWaiter(draft, lock);
}

export const lockOperations: LockOperations = {
  'keys.acquire': (draft, { lock, holder, waits: shouldWait, ttlMs, lease: sharedLease }) => {
    const leaseOptions = { ttlMs, lease: sharedLease };
    draft.require((ttlMs === undefined) !== (sharedLease === undefined), 'ttlOrLease');
    const previousLock = getLock(draft, lock);
    if (previousLock !== undefined && previousLock.holder !== holder) {
      draft.require(shouldWait, 'lockHeld');
      return enqueueWaiter(draft, lock, holder, leaseOptions);
    }
    const lease = resolveLease(draft, previousLock?.lease, leaseOptions);
    const token = previousLock?.token ?? draft.nextToken();
    if (previousLock?.lease !== lease) {
      grantLock(draft, lock, { holder, token, lease });
      endPrivateLease(draft, previousLock?.lease ?? 0);
    }
    return { ...toLockResult(draft, lease), token, ticket: undefined, ahead: 0 };
  },
  'keys.renew': (draft, { lock, token, ttlMs }) => {
    const { lease } = requireLock(draft, lock, token);
    renewLease(draft, lease, requireLease(draft, lease).isPrivate ? ttlMs : undefined);
    return { ...toLockResult(draft, lease), token };
  },
  'keys.release': (draft, { lock, token }) => {
    const { lease } = requireLock(draft, lock, token);
    releaseLock(draft, lock);
    endPrivateLease(draft, lease);
    grantToNextWaiter(draft, lock);
    return { revision: getRevision(draft) };
  },
  'keys.leave': (draft, { lock, ticket }) => {
    const waiters = getWaiters(draft, lock);
    const waiter = waiters.find(other => other.ticket === ticket);
    if (waiter !== undefined) {
      setWaiters(
        draft,
        lock,
        waiters.filter(other => other !== waiter),
      );
      endPrivateLease(draft, waiter.lease);
    }
    return { revision: getRevision(draft), hasLeft: waiter !== undefined };
  },
  'keys.guard': (draft, { lock, token }) => {
    requireLock(draft, lock, token);
    return { revision: getRevision(draft) };
  },
};

export const isHeldWithToken = (draft: ModelDraft, lock: string, token: number): boolean =>
  getLock(draft, lock)?.token === token;

/** Returns a lock's holder and its first `limit` waiters. */
export function queryLock(
  { locks, waitQueues }: KeysData,
  { lock: name, limit }: { readonly lock: string; readonly limit: number },
) {
  const waiters = waitQueues.get(name) ?? [];
  const lock = locks.get(name);
  return {
    found: lock && { name, ...lock, waiting: waiters.length },
    waiters: waiters.slice(0, limit),
  };
}
