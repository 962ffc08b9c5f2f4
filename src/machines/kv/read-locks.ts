import { type ByteString, decodeUtf8 } from '../../common/codec/byte-string.ts';
import type { ValueOf } from '../../common/codec/codec.ts';
import { byteString, count, fields, list, optional, text } from '../../common/codec/codecs.ts';
import { type QueryContext, query } from '../contract/machine.ts';
import { needs } from '../contract/permission.ts';
import { remainingTtlCodec } from '../leases/lease-table.ts';
import { needsLeaseStatus } from '../leases/permissions.ts';
import { boundCodec, nameCodec, nameMaxBytes, revisionCodec } from './item.ts';
import { attachedCount, iterateLeaseKeys } from './lease-index.ts';
import { getRemainingTtl } from './read-range.ts';
import type { KeyRecord } from './record.ts';
import {
  allLocks,
  isLockKey,
  isReserved,
  lockKey,
  lockName,
  parseTicket,
  waitQueueRange,
} from './reserved.ts';
import { scanKeys } from './select.ts';
import type { KeysState } from './state.ts';

const pageMax = 1000;
const limit = count({ min: 1, max: pageMax });

const remainingMs = optional(remainingTtlCodec);
const heldLock = fields({
  name: nameCodec,
  holder: nameCodec,
  token: count(),
  lease: count(),
  /** Remaining TTL of the lease, if known. */
  remainingMs,
  /** The revision at which the lock's holder or lease last changed. */
  revision: revisionCodec,
  waiting: count(),
});
const waiter = fields({ holder: nameCodec, ticket: count(), lease: count(), remainingMs });

const describeLock = (
  { keys }: KeysState,
  name: string,
  record: KeyRecord,
  view: QueryContext,
): ValueOf<typeof heldLock> => ({
  name,
  holder: decodeUtf8(record.value),
  token: record.token,
  lease: record.lease,
  remainingMs: getRemainingTtl(record, view),
  revision: record.modRevision,
  waiting: keys.count(waitQueueRange(name).start, waitQueueRange(name).end),
});

/** Returns a lock's holder and its first `limit` waiters. */
export const lock = query({
  input: { lock: nameCodec, limit },
  output: { found: optional(heldLock), waiters: list(waiter) },
  permission: ({ lock }) => needs.lock('read', lock),
  execute: (state: KeysState, { lock: name, limit }, view) => {
    const record = state.keys.get(lockKey(name));
    const waiters: ValueOf<typeof waiter>[] = [];
    for (const [key, { value, lease }] of scanKeys(state, waitQueueRange(name))) {
      if (waiters.length === limit) break;
      const remainingMs = view.leaseRemainingMs(lease);
      waiters.push({ holder: decodeUtf8(value), ticket: parseTicket(key), lease, remainingMs });
    }
    return { found: record && describeLock(state, name, record, view), waiters };
  },
});

/** Lists held locks in name order, starting at `start`. */
export const locks = query({
  input: { start: text({ max: nameMaxBytes }), limit },
  output: { locks: list(heldLock), next: optional(nameCodec), count: count() },
  permission: () => needs.lock('read', ''),
  execute: (state: KeysState, { start, limit }, view) => {
    const total = state.keys.count(allLocks.start, allLocks.end);
    const heldLocks: ValueOf<typeof heldLock>[] = [];
    for (const [key, record] of scanKeys(state, { ...allLocks, start: lockKey(start) })) {
      if (heldLocks.length === limit)
        return { locks: heldLocks, next: lockName(key), count: total };
      heldLocks.push(describeLock(state, lockName(key), record, view));
    }
    return { locks: heldLocks, next: undefined, count: total };
  },
});

/** Returns one page of the keys and locks attached to a lease, and their total count. */
export const attached = query({
  input: { lease: count(), start: boundCodec, limit },
  output: {
    keys: list(byteString()),
    locks: list(nameCodec),
    /** Start key of the next page. */
    next: optional(boundCodec),
    /** Total number of attached keys, locks and lock waiters. */
    count: count(),
  },
  permission: ({ lease }) => needs.all([needsLeaseStatus(), needs.lease('read', lease)]),
  execute: ({ attached }: KeysState, { lease, start, limit }) => {
    const total = attachedCount(attached, lease);
    const page: ByteString[] = [];
    let next: ByteString | undefined;
    for (const key of iterateLeaseKeys(attached, lease, start)) {
      if (page.length === limit) {
        next = key;
        break;
      }
      page.push(key);
    }
    const keys = page.filter(key => !isReserved(key));
    const locks = page.filter(isLockKey).map(lockName);
    return { keys, locks, next, count: total };
  },
});
