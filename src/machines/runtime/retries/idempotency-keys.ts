import {
  bytesPerRecord,
  type IdempotencyMatch,
  type IdempotencyRecord,
  IdempotencyTable,
} from '../../contract/idempotency-table.ts';
import type { IdempotencyShares } from './idempotency-shares.ts';

export type IdempotencyLimits = {
  /** Minimum retention: a younger key is never evicted. */
  readonly retentionMinMs: number;
  /** Maximum retention: an older key expires even if there is free space. */
  readonly lifetimeMs: number;
  /** The initial size limit. A leader can change it through the log. */
  readonly maxBytes: number;
};

/**
 * Records of writes that carried an idempotency key, so that a client can retry through any
 * gateway.
 *
 * Ages use log time and the size limit comes from the log, so all replicas evict the same records:
 * the oldest, once the table is full and their minimum retention has passed. If none can be
 * evicted, new keys are rejected, because an early eviction could apply a retry twice.
 */
export type IdempotencyKeys = {
  readonly limits: IdempotencyLimits;
  maxBytes: number;
  /** Log time of the newest record that was evicted for lack of space. */
  lastEvictedAtMs: number | undefined;
  readonly table: IdempotencyTable;
  readonly shares: IdempotencyShares;
};

export const createIdempotencyKeys = (limits: IdempotencyLimits): IdempotencyKeys => ({
  limits,
  maxBytes: limits.maxBytes,
  lastEvictedAtMs: undefined,
  table: new IdempotencyTable(),
  shares: [],
});

export function findIdempotencyRecord(
  { table, limits }: IdempotencyKeys,
  key: string,
  fingerprint: string,
  nowMs: number,
): IdempotencyMatch | undefined {
  const record = table.find(key, fingerprint);
  return record !== undefined && nowMs - record.atMs < limits.lifetimeMs ? record : undefined;
}

/** Whether a new record would displace one that is still within its minimum retention. */
export function isIdempotencyTableFull(
  { table, limits, maxBytes }: IdempotencyKeys,
  nowMs: number,
): boolean {
  if (table.sizeBytes + bytesPerRecord <= maxBytes) return false;
  return table.oldestAtMs === undefined || nowMs - table.oldestAtMs < limits.retentionMinMs;
}

/** Evicts expired records, and records past their minimum retention if space is needed. */
export function evictIdempotencyRecords(keys: IdempotencyKeys, nowMs: number): void {
  const { table, limits } = keys;
  for (let atMs = table.oldestAtMs; atMs !== undefined; atMs = table.oldestAtMs) {
    const ageMs = nowMs - atMs;
    if (ageMs < limits.lifetimeMs) {
      const isOverLimit = table.sizeBytes + bytesPerRecord > keys.maxBytes;
      if (!isOverLimit || ageMs < limits.retentionMinMs) return;
      keys.lastEvictedAtMs = atMs;
    }
    table.dropOldest();
  }
}

export const addIdempotencyRecord = (
  { table }: IdempotencyKeys,
  { key, fingerprint }: { readonly key: string; readonly fingerprint: string },
  record: IdempotencyRecord,
): void => table.add(key, fingerprint, record);

/** Returns the deduplication window: every key used within this time is still recorded. */
export function dedupWindowMs({ limits, lastEvictedAtMs }: IdempotencyKeys, nowMs: number): number {
  if (lastEvictedAtMs === undefined) return limits.lifetimeMs;
  return Math.floor(Math.min(limits.lifetimeMs, nowMs - lastEvictedAtMs));
}
