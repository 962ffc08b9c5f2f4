import { bytes, count, fields, refined } from '../../common/codec/codecs.ts';
import { kept, type PartRule } from '../contract/machine.ts';
import {
  bytesOfRecord,
  bytesPerUse,
  type Use,
  type UsePage,
  type UseRecord,
  UseTable,
} from './idempotency-table.ts';

export type IdempotencyLimits = {
  /** Minimum retention: a younger key is never evicted. */
  readonly promisedMs: number;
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
  forgottenAtMs: number | undefined;
  readonly uses: UseTable;
};

export const createIdempotencyKeys = (limits: IdempotencyLimits): IdempotencyKeys => ({
  limits,
  maxBytes: limits.maxBytes,
  forgottenAtMs: undefined,
  uses: new UseTable(),
});

export function earlierUse(
  { uses, limits }: IdempotencyKeys,
  key: string,
  fingerprint: string,
  nowMs: number,
): Use | undefined {
  const use = uses.find(key, fingerprint);
  return use !== undefined && nowMs - use.atMs < limits.lifetimeMs ? use : undefined;
}

/** Whether a new record would displace one that is still within its minimum retention. */
export function isFull({ uses, limits, maxBytes }: IdempotencyKeys, nowMs: number): boolean {
  if (uses.sizeBytes + bytesPerUse <= maxBytes) return false;
  return uses.oldestAtMs === undefined || nowMs - uses.oldestAtMs < limits.promisedMs;
}

/** Evicts expired records, and records past their minimum retention if space is needed. */
export function makeRoom(keys: IdempotencyKeys, nowMs: number): void {
  const { uses, limits } = keys;
  for (let atMs = uses.oldestAtMs; atMs !== undefined; atMs = uses.oldestAtMs) {
    const ageMs = nowMs - atMs;
    if (ageMs < limits.lifetimeMs) {
      const isOver = uses.sizeBytes + bytesPerUse > keys.maxBytes;
      if (!isOver || ageMs < limits.promisedMs) return;
      keys.forgottenAtMs = atMs;
    }
    uses.dropOldest();
  }
}

export const rememberUse = (
  { uses }: IdempotencyKeys,
  { key, fingerprint }: { readonly key: string; readonly fingerprint: string },
  use: UseRecord,
): void => uses.add(key, fingerprint, use);

/** Returns the deduplication window: every key used within this time is still recorded. */
export function windowMs({ limits, forgottenAtMs }: IdempotencyKeys, nowMs: number): number {
  if (forgottenAtMs === undefined) return limits.lifetimeMs;
  return Math.floor(Math.min(limits.lifetimeMs, nowMs - forgottenAtMs));
}

const useRow = refined(
  fields({
    ...{ term: count(), index: count(), atMs: count(), from: count(), count: count() },
    records: bytes(),
    answers: bytes(),
  }),
  ({ from, count, records }) => from < count && records.length === count * bytesOfRecord,
  'an idempotency page whose length does not match its record count',
);

/** The snapshot section for idempotency records, with one row per page. */
export const usesPart: PartRule<UseTable> = kept({
  row: useRow,
  capture: uses => uses.capture().map(rowOf),
  restore: rows => {
    const uses = new UseTable();
    for (const row of rows) uses.restore(pageOf(row));
    return uses;
  },
});

type UseRow = Omit<UsePage, 'records' | 'answersBytes'> & { readonly records: Uint8Array };

const rowOf = ({ records, answers, answersBytes, ...page }: UsePage): UseRow => ({
  ...page,
  records: new Uint8Array(records.buffer, 0, page.count * bytesOfRecord),
  answers: answers.subarray(0, answersBytes),
});

/** Copies the data, because a row is a view that would keep the whole file in memory. */
const pageOf = ({ records, answers, ...page }: UseRow): UsePage => ({
  ...page,
  records: new Uint32Array(Uint8Array.from(records).buffer),
  answers: Uint8Array.from(answers),
  answersBytes: answers.length,
});
