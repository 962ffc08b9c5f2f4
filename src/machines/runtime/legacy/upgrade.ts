import { type ByteString, encodeUtf8 } from '../../../common/codec/byte-string.ts';
import { encode } from '../../../common/codec/codec.ts';
import { PersistentMap } from '../../../common/collections/persistent-map.ts';
import type { States } from '../../contract/draft.ts';
import { IdempotencyTable } from '../../contract/idempotency-table.ts';
import { batchIdMaxBytes } from '../../journal/appends.ts';
import { BatchTable } from '../../journal/batch-table.ts';
import { indexedBatchesMax, journalSlot } from '../../journal/state.ts';
import { internContentType } from '../../kv/item.ts';
import { buildLeaseIndex } from '../../kv/lease-index.ts';
import { sumKeyBytes } from '../../kv/memory.ts';
import type { KeyRecord } from '../../kv/record.ts';
import { isReservedKey, lockKey } from '../../kv/reserved.ts';
import { emptyHistory } from '../../kv/snapshot.ts';
import { compareKeys, keysSlot } from '../../kv/state.ts';
import { type Lease, leaseKey, leasesSlot, ttlMaxMs } from '../../leases/lease-table.ts';
import type { LogClock } from '../apply/log-clock.ts';
import { transactionResultCodec } from '../result.ts';
import type { LegacyIdempotencyTable } from './old-idempotency.ts';
import type { LegacyContents } from './old-key-values.ts';
import type { LegacyState } from './old-state.ts';

/** The state that an upgrade carries over. Everything else starts from its initial value. */
export type UpgradedState = {
  readonly clock: LogClock;
  /** The last token issued. */
  readonly token: number;
  readonly states: States;
  readonly idempotency: {
    readonly maxBytes: number;
    readonly lastEvictedAtMs: number | undefined;
    readonly table: IdempotencyTable;
  };
};

/**
 * Converts a legacy state to the current format at a log index. The legacy state must not be used
 * afterwards.
 *
 * Legacy tokens and revisions are log indexes, so new ones continue above `index`. Sessions are
 * dropped, and their clients see an unknown outcome for requests in flight.
 */
export function upgradeLegacyState(legacyState: LegacyState, index: number): UpgradedState {
  // The current format stores times as integer milliseconds.
  const clock = { ...legacyState.clock, nowMs: Math.floor(legacyState.clock.nowMs) };
  const {
    keys,
    granted: liveLeases,
    token,
  } = attachPrivateLeases(migrateKeys(legacyState.contents, clock.nowMs), index);
  const { lastSeq, places: journalPositions } = legacyState.journal;
  const history = emptyHistory({ oldest: index, place: 1 });
  const { maxBytes, forgottenAtMs } = legacyState.uses;
  return {
    clock,
    token,
    states: {
      [journalSlot.name]: {
        ...journalSlot.create(),
        lastSeq,
        places: journalPositions,
        byBatchId: migrateBatches(legacyState),
      },
      [keysSlot.name]: {
        ...keysSlot.create(),
        keys,
        history,
        attached: buildLeaseIndex(keys),
        liveBytes: sumKeyBytes(keys.entries()),
      },
      [leasesSlot.name]: { ...leasesSlot.create(), granted: liveLeases },
    },
    idempotency: {
      maxBytes,
      lastEvictedAtMs: forgottenAtMs === undefined ? undefined : Math.floor(forgottenAtMs),
      table: migrateIdempotency(legacyState.uses),
    },
  };
}

/** A migrated key has no earlier versions. */
const emptyVersionLink = { place: 0, jump: 0, depth: 0 };

type MigratedKey = {
  readonly key: ByteString;
  readonly record: KeyRecord;
  /** Remaining TTL. Undefined if the key never expires. */
  readonly ttlMs: number | undefined;
};

/** Returns the unexpired keys and locks in key order. */
function migrateKeys({ keys, locks }: LegacyContents, nowMs: number): readonly MigratedKey[] {
  const items: MigratedKey[] = [];
  for (const [
    key,
    { value, type, version, createRevision, modRevision, expiresAtMs },
  ] of keys.entries()) {
    const ttlMs = expiresAtMs === undefined ? undefined : remainingTtlMs(expiresAtMs, nowMs);
    if (ttlMs === 0) continue;
    const record = {
      value,
      type: internContentType(type),
      version,
      createRevision,
      modRevision,
      lease: 0,
      token: 0,
      ...emptyVersionLink,
    };
    items.push({ key: toUserKey(key as ByteString, keys), record, ttlMs });
  }
  for (const [name, { holder, token, expiresAtMs }] of locks.entries()) {
    const ttlMs = remainingTtlMs(expiresAtMs, nowMs);
    if (ttlMs === 0) continue;
    const record = {
      value: encodeUtf8(holder),
      type: 'text/plain',
      version: 1,
      createRevision: token,
      modRevision: token,
      lease: 0,
      token,
      ...emptyVersionLink,
    };
    items.push({ key: lockKey(name), record, ttlMs });
  }
  return items.sort((a, b) => compareKeys(a.key, b.key));
}

const remainingTtlMs = (expiresAtMs: number, nowMs: number): number =>
  Math.min(ttlMaxMs, Math.max(0, Math.ceil(expiresAtMs - nowMs)));

/** Moves a key out of the reserved range (byte 0) by prepending byte 1 until the key is unused. */
function toUserKey(key: ByteString, keys: LegacyContents['keys']): ByteString {
  let candidateKey = key;
  while (isReservedKey(candidateKey) || (candidateKey !== key && keys.has(candidateKey)))
    candidateKey = `\u0001${candidateKey}` as ByteString;
  return candidateKey;
}

/** Gives each expiring key or lock a private lease with its remaining TTL. */
function attachPrivateLeases(
  items: readonly MigratedKey[],
  index: number,
): {
  readonly keys: PersistentMap<KeyRecord>;
  readonly granted: PersistentMap<Lease>;
  readonly token: number;
} {
  const liveLeases: (readonly [string, Lease])[] = [];
  let token = index;
  const entries = items.map(({ key, record, ttlMs }): readonly [string, KeyRecord] => {
    if (ttlMs === undefined) return [key, record];
    token += 1;
    liveLeases.push([leaseKey(token), { ttlMs, isPrivate: true, renewals: 0 }]);
    return [key, { ...record, lease: token }];
  });
  return {
    keys: PersistentMap.fromSorted(entries),
    granted: PersistentMap.fromSorted(liveLeases),
    token,
  };
}

function migrateBatches({ journal }: LegacyState): BatchTable {
  const batches = new BatchTable(indexedBatchesMax);
  for (const [id, batch] of journal.byBatchId.entries()) batches.set(id, batch);
  return batches;
}

/** Whether the current codec can encode a batch ID. Generated UUIDs always pass. */
const isValidBatchId = (batchId: string): boolean =>
  batchId !== '' && Buffer.byteLength(batchId) <= batchIdMaxBytes;

/**
 * Migrates idempotency records without their fingerprints, which are not comparable with current
 * ones. Any request that reuses a migrated key therefore counts as a duplicate.
 */
function migrateIdempotency({ byHash }: LegacyIdempotencyTable): IdempotencyTable {
  const idempotencyTable = new IdempotencyTable();
  for (const [, { hash, placement: batchLocation, atMs }] of byHash.entries()) {
    const { first, last, term, index } = batchLocation;
    const batchId = isValidBatchId(batchLocation.batchId)
      ? batchLocation.batchId
      : `entry-${index}`;
    const encodedResult = encode(transactionResultCodec, {
      type: 'done',
      succeeded: true,
      answers: [{ op: 'journal.append', batchId, first, last }],
    });
    idempotencyTable.addHashed(hash, wildcardFingerprint, {
      term,
      index,
      atMs: Math.floor(atMs),
      encodedResult,
    });
  }
  return idempotencyTable;
}

const wildcardFingerprint = [0, 0] as const;
