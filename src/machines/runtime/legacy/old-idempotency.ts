import { murmur3 } from '../../../common/codec/murmur3.ts';
import { BoundedMap } from './bounded-map.ts';
import type { LegacyBatchLocation } from './old-result.ts';

/** The write that an idempotency key was used for. */
export type LegacyIdempotencyRecord = {
  readonly hash: readonly [number, number, number, number];
  readonly placement: LegacyBatchLocation;
  readonly atMs: number;
};

export type LegacyIdempotencyLimits = {
  readonly retentionMinMs: number;
  readonly lifetimeMs: number;
  readonly maxBytes: number;
};

/** Bytes that each record counts towards the size limit. */
const bytesPerRecord = 64;

/**
 * Legacy idempotency records, oldest first. Fingerprints are omitted, because they affect only the
 * response and not the state.
 */
export type LegacyIdempotencyTable = {
  readonly limits: LegacyIdempotencyLimits;
  maxBytes: number;
  forgottenAtMs: number | undefined;
  readonly byHash: BoundedMap<LegacyIdempotencyRecord>;
};

export const createLegacyIdempotencyTable = (
  limits: LegacyIdempotencyLimits,
): LegacyIdempotencyTable => ({
  limits,
  maxBytes: limits.maxBytes,
  forgottenAtMs: undefined,
  byHash: new BoundedMap(),
});

export const addLegacyRecord = (
  { byHash }: LegacyIdempotencyTable,
  record: LegacyIdempotencyRecord,
): void => {
  byHash.set(record.hash.join(), record);
};

/** Whether the key is a duplicate or the table is full. Evicts old records if it can. */
export function isDuplicateOrFull(
  table: LegacyIdempotencyTable,
  key: string,
  nowMs: number,
): boolean {
  const existingRecord = table.byHash.get(murmur3(key).join());
  if (existingRecord !== undefined && nowMs - existingRecord.atMs < table.limits.lifetimeMs)
    return true;
  evictRecords(table, nowMs);
  return isFull(table, nowMs);
}

const isOverLimit = ({ byHash, maxBytes }: LegacyIdempotencyTable): boolean =>
  (byHash.size + 1) * bytesPerRecord > maxBytes;

function isFull(table: LegacyIdempotencyTable, nowMs: number): boolean {
  const atMs = table.byHash.oldest()?.atMs;
  return isOverLimit(table) && (atMs === undefined || nowMs - atMs < table.limits.retentionMinMs);
}

function evictRecords(table: LegacyIdempotencyTable, nowMs: number): void {
  const { byHash, limits } = table;
  for (let record = byHash.oldest(); record !== undefined; record = byHash.oldest()) {
    const { atMs } = record;
    const ageMs = nowMs - atMs;
    if (ageMs < limits.lifetimeMs) {
      if (!isOverLimit(table) || ageMs < limits.retentionMinMs) return;
      table.forgottenAtMs = atMs;
    }
    byHash.deleteOldest();
  }
}

/**
 * A block of idempotency records in a 0.1 snapshot. Their numeric fields are stored as offsets from
 * the block's base values.
 */
export type LegacyIdempotencyPage = {
  readonly term: number;
  readonly first: number;
  readonly index: number;
  readonly atMs: number;
  readonly from: number;
  readonly count: number;
  /** The records as 32-bit words, in base64. */
  readonly records: string;
  readonly names: readonly (readonly [number, string])[];
};

/**
 * Record layout in 32-bit words: key hash (4), request hash (2), batch ID (4), then the first
 * sequence number, count, log index and time.
 */
const recordLayout = { key: 0, batch: 6, first: 10, count: 11, index: 12, at: 13, size: 14 };

export function addPage(table: LegacyIdempotencyTable, page: LegacyIdempotencyPage): void {
  const bytes = new Uint8Array(Buffer.from(page.records, 'base64'));
  const records = new Uint32Array(bytes.buffer);
  const batchIdsByOffset = new Map(page.names);
  for (let offset = page.from; offset < page.count; offset += 1) {
    const readWord = (wordIndex: number): number =>
      records[offset * recordLayout.size + wordIndex] ?? 0;
    const firstSeq = page.first + readWord(recordLayout.first);
    addLegacyRecord(table, {
      hash: [
        readWord(recordLayout.key),
        readWord(recordLayout.key + 1),
        readWord(recordLayout.key + 2),
        readWord(recordLayout.key + 3),
      ],
      placement: {
        batchId:
          batchIdsByOffset.get(offset) ??
          formatUuid([0, 1, 2, 3].map(part => readWord(recordLayout.batch + part))),
        first: firstSeq,
        last: firstSeq + readWord(recordLayout.count) - 1,
        term: page.term,
        index: page.index + readWord(recordLayout.index),
      },
      atMs: page.atMs + readWord(recordLayout.at),
    });
  }
}

function formatUuid(parts: readonly number[]): string {
  const digits = parts.map(word => word.toString(16).padStart(8, '0')).join('');
  const groupEnds = [8, 12, 16, 20, 32];
  return groupEnds.map((end, part) => digits.slice(groupEnds[part - 1] ?? 0, end)).join('-');
}
