import { count, fields, list, text } from '../../../common/codec/codecs.ts';
import { persisted, type SnapshotRule } from '../../contract/machine.ts';

/**
 * The bytes of idempotency records that each caller has added, by period of log time, oldest first.
 * Only records within their minimum retention count, because older ones can be evicted.
 */
export type IdempotencyShares = Period[];

type Period = {
  readonly startMs: number;
  /** Log time of the period's latest record. */
  lastMs: number;
  bytes: number;
  /** By owner ID. Anonymous callers share the empty ID. */
  readonly bytesByCaller: Map<string, number>;
};

const periodMs = 30_000;

/** An owner ID, or the empty ID of anonymous callers. */
export const callerCodec = text({ max: 300 });

/** Counts a new record, and discards the periods that ended by `sinceMs`. */
export function addToShare(
  shares: IdempotencyShares,
  caller: string,
  bytes: number,
  { sinceMs, nowMs }: { readonly sinceMs: number; readonly nowMs: number },
): void {
  while (shares[0] !== undefined && shares[0].lastMs <= sinceMs) shares.shift();
  let period = shares.at(-1);
  if (period === undefined || nowMs - period.startMs >= periodMs) {
    period = { startMs: nowMs, lastMs: nowMs, bytes: 0, bytesByCaller: new Map() };
    shares.push(period);
  }
  period.lastMs = nowMs;
  period.bytes += bytes;
  period.bytesByCaller.set(caller, (period.bytesByCaller.get(caller) ?? 0) + bytes);
}

/** Returns the bytes that one caller, and all callers together, have added after `sinceMs`. */
export function measureShare(
  shares: IdempotencyShares,
  caller: string,
  sinceMs: number,
): { readonly ownBytes: number; readonly totalBytes: number } {
  let ownBytes = 0;
  let totalBytes = 0;
  for (const { lastMs, bytes, bytesByCaller } of shares) {
    if (lastMs <= sinceMs) continue;
    ownBytes += bytesByCaller.get(caller) ?? 0;
    totalBytes += bytes;
  }
  return { ownBytes, totalBytes };
}

/** Returns the caller that has added the most bytes after `sinceMs`. */
export function findLargestCaller(shares: IdempotencyShares, sinceMs: number): string | undefined {
  const callers = new Set(shares.flatMap(({ bytesByCaller }) => [...bytesByCaller.keys()]));
  let largest: { readonly caller: string; readonly ownBytes: number } | undefined;
  for (const caller of callers) {
    const { ownBytes } = measureShare(shares, caller, sinceMs);
    if (ownBytes > (largest?.ownBytes ?? 0)) largest = { caller, ownBytes };
  }
  return largest?.caller;
}

/** Stores the shares in snapshots. The section is empty below feature level 9. */
export const sharesSection: SnapshotRule<IdempotencyShares> = persisted({
  row: fields({
    startMs: count(),
    lastMs: count(),
    callers: list(fields({ caller: callerCodec, bytes: count() })),
  }),
  capture: shares =>
    shares.map(({ startMs, lastMs, bytesByCaller }) => ({
      startMs,
      lastMs,
      callers: [...bytesByCaller].map(([caller, bytes]) => ({ caller, bytes })),
    })),
  restore: rows =>
    rows.map(({ startMs, lastMs, callers }) => ({
      startMs,
      lastMs,
      bytes: callers.reduce((sum, { bytes }) => sum + bytes, 0),
      bytesByCaller: new Map(callers.map(({ caller, bytes }) => [caller, bytes])),
    })),
});
