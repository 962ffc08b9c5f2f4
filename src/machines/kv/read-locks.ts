import { type ByteString, decodeUtf8 } from '../../common/codec/byte-string.ts';
import type { ValueOf } from '../../common/codec/codec.ts';
import { byteString, count, fields, list, optional, text } from '../../common/codec/codecs.ts';
import { type QueryContext, query } from '../contract/machine.ts';
import { needs } from '../contract/permission.ts';
import { remainingTtlCodec } from '../leases/lease-table.ts';
import { needsLeaseStatus } from '../leases/permissions.ts';
import { nameCodec, nameMaxBytes, rangeBoundCodec, revisionCodec } from './item.ts';
import { countLeaseKeys, iterateLeaseKeys } from './lease-index.ts';
import { getRemainingTtl } from './read-range.ts';
import type { KeyRecord } from './record.ts';
import {
  isLockKey,
  isReservedKey,
  lockKey,
  lockKeyRange,
  parseLockName,
  parseWaitTicket,
  waitQueueRange,
} from './reserved.ts';
import { countKeys, scanKeys } from './select.ts';
import type { KeysState } from './state.ts';

const pageMaxItems = 1000;
const limit = count({ min: 1, max: pageMaxItems });

const remainingMs = optional(remainingTtlCodec);
const heldLockCodec = fields({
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
const waiterCodec = fields({ holder: nameCodec, ticket: count(), lease: count(), remainingMs });

const describeLock = (
  { keys }: KeysState,
  name: string,
  record: KeyRecord,
  queryContext: QueryContext,
): ValueOf<typeof heldLockCodec> => ({
  name,
  holder: decodeUtf8(record.value),
  token: record.token,
  lease: record.lease,
  remainingMs: getRemainingTtl(record, queryContext),
  revision: record.modRevision,
  waiting: keys.count(waitQueueRange(name).start, waitQueueRange(name).end),
});

/** Returns a lock's holder and its first `limit` waiters. */
export const lock = query({
  input: { lock: nameCodec, limit },
  output: { found: optional(heldLockCodec), waiters: list(waiterCodec) },
  permission: ({ lock }) => needs.lock('read', lock),
  cost: (state: KeysState, { lock: name, limit }) =>
    Math.min(limit, countKeys(state, waitQueueRange(name))),
  execute: (state: KeysState, { lock: name, limit }, queryContext) => {
    const record = state.keys.get(lockKey(name));
    const waiters: ValueOf<typeof waiterCodec>[] = [];
    for (const [key, { value, lease }] of scanKeys(state, waitQueueRange(name))) {
      if (waiters.length === limit) break;
      const remainingMs = queryContext.leaseRemainingMs(lease);
      waiters.push({ holder: decodeUtf8(value), ticket: parseWaitTicket(key), lease, remainingMs });
    }
    return { found: record && describeLock(state, name, record, queryContext), waiters };
  },
});

/** Lists held locks in name order, starting at `start`. */
export const locks = query({
  input: { start: text({ max: nameMaxBytes }), limit },
  output: { locks: list(heldLockCodec), next: optional(nameCodec), count: count() },
  permission: () => needs.lock('read', ''),
  cost: (state: KeysState, { limit }) =>
    // Each lock has a key and a queue of waiters to count.
    3 * Math.min(limit, countKeys(state, lockKeyRange)),
  execute: (state: KeysState, { start, limit }, queryContext) => {
    const totalCount = state.keys.count(lockKeyRange.start, lockKeyRange.end);
    const heldLocks: ValueOf<typeof heldLockCodec>[] = [];
    for (const [key, record] of scanKeys(state, { ...lockKeyRange, start: lockKey(start) })) {
      if (heldLocks.length === limit)
        return { locks: heldLocks, next: parseLockName(key), count: totalCount };
      heldLocks.push(describeLock(state, parseLockName(key), record, queryContext));
    }
    return { locks: heldLocks, next: undefined, count: totalCount };
  },
});

/** Returns one page of the keys and locks attached to a lease, and their total count. */
export const attached = query({
  input: { lease: count(), start: rangeBoundCodec, limit },
  output: {
    keys: list(byteString()),
    locks: list(nameCodec),
    /** Start key of the next page. */
    next: optional(rangeBoundCodec),
    /** Total number of attached keys, locks and lock waiters. */
    count: count(),
  },
  permission: ({ lease }) => needs.all([needsLeaseStatus(), needs.lease('read', lease)]),
  cost: ({ attached }: KeysState, { lease, limit }) =>
    Math.min(limit, countLeaseKeys(attached, lease)),
  execute: ({ attached }: KeysState, { lease, start, limit }) => {
    const totalCount = countLeaseKeys(attached, lease);
    const page: ByteString[] = [];
    let next: ByteString | undefined;
    for (const key of iterateLeaseKeys(attached, lease, start)) {
      if (page.length === limit) {
        next = key;
        break;
      }
      page.push(key);
    }
    const keys = page.filter(key => !isReservedKey(key));
    const locks = page.filter(isLockKey).map(parseLockName);
    return { keys, locks, next, count: totalCount };
  },
});
