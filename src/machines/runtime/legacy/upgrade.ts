import { type ByteString, utf8BytesOf } from '../../../common/codec/byte-string.ts';
import { encode } from '../../../common/codec/codec.ts';
import { PersistentMap } from '../../../common/collections/persistent-map.ts';
import type { States } from '../../contract/draft.ts';
import { BatchTable } from '../../journal/batch-table.ts';
import { batchIdMaxBytes, journalSlot, rememberedBatchesMax } from '../../journal/machine.ts';
import { internedType } from '../../kv/item.ts';
import { attachedOf } from '../../kv/lease-index.ts';
import { sumKeyBytes } from '../../kv/memory.ts';
import type { KeyRecord } from '../../kv/record.ts';
import { isReserved, lockKey } from '../../kv/reserved.ts';
import { emptyHistory } from '../../kv/snapshot.ts';
import { ascending, keysSlot } from '../../kv/state.ts';
import { type Lease, leaseKey, leasesSlot, ttlMaxMs } from '../../leases/lease-table.ts';
import { UseTable } from '../idempotency-table.ts';
import type { LogClock } from '../log-clock.ts';
import { transactionResultShape } from '../result.ts';
import type { OldContents } from './old-key-values.ts';
import type { OldState } from './old-state.ts';
import type { OldUses } from './old-uses.ts';

/** The state that an upgrade carries over. Everything else starts from its initial value. */
export type Upgraded = {
  readonly clock: LogClock;
  /** The last token issued. */
  readonly token: number;
  readonly states: States;
  readonly idempotency: {
    readonly maxBytes: number;
    readonly forgottenAtMs: number | undefined;
    readonly uses: UseTable;
  };
};

/**
 * Converts a legacy state to the current format at a log index. The legacy state must not be used
 * afterwards.
 *
 * Legacy tokens and revisions are log indexes, so new ones continue above `index`. Sessions are
 * dropped, and their clients see an unknown outcome for requests in flight.
 */
export function upgraded(old: OldState, index: number): Upgraded {
  // The current format stores times as integer milliseconds.
  const clock = { ...old.clock, nowMs: Math.floor(old.clock.nowMs) };
  const { keys, granted, token } = withLeases(itemsOf(old.contents, clock.nowMs), index);
  const { lastSeq, places } = old.journal;
  const history = emptyHistory({ oldest: index, place: 1 });
  const { maxBytes, forgottenAtMs } = old.uses;
  return {
    clock,
    token,
    states: {
      [journalSlot.name]: { lastSeq, places, byBatchId: batchesOf(old) },
      [keysSlot.name]: {
        ...keysSlot.create(),
        keys,
        history,
        attached: attachedOf(keys),
        liveBytes: sumKeyBytes(keys.entries()),
      },
      [leasesSlot.name]: { ...leasesSlot.create(), granted },
    },
    idempotency: {
      maxBytes,
      forgottenAtMs: forgottenAtMs === undefined ? undefined : Math.floor(forgottenAtMs),
      uses: usesOf(old.uses),
    },
  };
}

/** A migrated key has no earlier versions. */
const link = { place: 0, jump: 0, depth: 0 };

type Carried = {
  readonly key: ByteString;
  readonly record: KeyRecord;
  /** Remaining TTL. Undefined if the key never expires. */
  readonly ttlMs: number | undefined;
};

/** Returns the unexpired keys and locks in key order. */
function itemsOf({ keys, locks }: OldContents, nowMs: number): readonly Carried[] {
  const items: Carried[] = [];
  for (const [
    key,
    { value, type, version, createRevision, modRevision, expiresAtMs },
  ] of keys.entries()) {
    const ttlMs = expiresAtMs === undefined ? undefined : remaining(expiresAtMs, nowMs);
    if (ttlMs === 0) continue;
    const record = {
      ...{ value, type: internedType(type), version, createRevision, modRevision },
      ...{ lease: 0, token: 0, ...link },
    };
    items.push({ key: ofPeople(key as ByteString, keys), record, ttlMs });
  }
  for (const [name, { holder, token, expiresAtMs }] of locks.entries()) {
    const ttlMs = remaining(expiresAtMs, nowMs);
    if (ttlMs === 0) continue;
    const record = {
      ...{ value: utf8BytesOf(holder), type: 'text/plain', version: 1 },
      ...{ createRevision: token, modRevision: token, lease: 0, token, ...link },
    };
    items.push({ key: lockKey(name), record, ttlMs });
  }
  return items.sort((a, b) => ascending(a.key, b.key));
}

const remaining = (expiresAtMs: number, nowMs: number): number =>
  Math.min(ttlMaxMs, Math.max(0, Math.ceil(expiresAtMs - nowMs)));

/** Moves a key out of the reserved range (byte 0) by prepending byte 1 until the key is unused. */
function ofPeople(key: ByteString, keys: OldContents['keys']): ByteString {
  let free = key;
  while (isReserved(free) || (free !== key && keys.has(free))) free = `\u0001${free}` as ByteString;
  return free;
}

/** Gives each expiring key or lock a private lease with its remaining TTL. */
function withLeases(
  items: readonly Carried[],
  index: number,
): {
  readonly keys: PersistentMap<KeyRecord>;
  readonly granted: PersistentMap<Lease>;
  readonly token: number;
} {
  const granted: (readonly [string, Lease])[] = [];
  let token = index;
  const entries = items.map(({ key, record, ttlMs }): readonly [string, KeyRecord] => {
    if (ttlMs === undefined) return [key, record];
    token += 1;
    granted.push([leaseKey(token), { ttlMs, isPrivate: true, renewals: 0 }]);
    return [key, { ...record, lease: token }];
  });
  return {
    keys: PersistentMap.fromSorted(entries),
    granted: PersistentMap.fromSorted(granted),
    token,
  };
}

function batchesOf({ journal }: OldState): BatchTable {
  const batches = new BatchTable(rememberedBatchesMax);
  for (const [id, batch] of journal.byBatchId.entries()) batches.set(id, batch);
  return batches;
}

/** Whether the current codec can encode a batch ID. Generated UUIDs always pass. */
const isFit = (batchId: string): boolean =>
  batchId !== '' && Buffer.byteLength(batchId) <= batchIdMaxBytes;

/**
 * Migrates idempotency records without their fingerprints, which are not comparable with current
 * ones. Any request that reuses a migrated key therefore counts as a duplicate.
 */
function usesOf({ byHash }: OldUses): UseTable {
  const uses = new UseTable();
  for (const [, { hash, placement, atMs }] of byHash.entries()) {
    const { first, last, term, index } = placement;
    const batchId = isFit(placement.batchId) ? placement.batchId : `entry-${index}`;
    const answer = encode(transactionResultShape, {
      type: 'done',
      succeeded: true,
      answers: [{ op: 'journal.append', batchId, first, last }],
    });
    uses.addHashed(hash, anyUse, { term, index, atMs: Math.floor(atMs), answer });
  }
  return uses;
}

const anyUse = [0, 0] as const;
