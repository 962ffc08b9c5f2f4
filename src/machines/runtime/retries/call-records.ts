import type { CallExpiry, CallKey } from '../../../common/call-key.ts';
import type { ByteString } from '../../../common/codec/byte-string.ts';
import type { LogClock } from '../apply/log-clock.ts';

/*
 * The records of SDK writes: the latest write of each slot (see `CallKey`). The table never refuses
 * a write for lack of space. It forgets slots instead, and keeps the highest stamp that it forgot.
 * A write that has run is thus either covered by its slot or has a stamp at or below that floor, and
 * never runs again. Clocks affect only which writes are refused.
 */

export type CallLimits = {
  readonly maxBytes: number;
  /** A slot is forgotten once it has been unused for this long. */
  readonly idleMaxMs: number;
};

/** The latest write of a slot. Immutable, so that a snapshot can share it. */
export type CallRecord = CallKey & {
  /** A hash of the request's fingerprint. */
  readonly requestHash: number;
  readonly term: number;
  readonly index: number;
  readonly atMs: number;
  /** The encoded result. Undefined if it was dropped for lack of space, or erased. */
  readonly result: ByteString | undefined;
};

/** Summarises forgotten slots by their highest stamp and their latest log time. */
export type CallFloor = { readonly stampMs: number; readonly atMs: number };

/** The records of one caller. Its own floor keeps its traffic from affecting other callers. */
export type CallAccount = {
  /** By slot, least recently used first. */
  readonly records: Map<string, CallRecord>;
  floor: CallFloor | undefined;
  bytes: number;
  /** The part of `bytes` that large results take. */
  largeBytes: number;
};

export type CallRecords = {
  readonly limits: CallLimits;
  /** By owner ID. Anonymous callers share the empty ID. */
  readonly accounts: Map<string, CallAccount>;
  /** The floor of the accounts that were removed. A new account starts with it. */
  floor: CallFloor | undefined;
  bytes: number;
};

type Clock = Pick<LogClock, 'nowMs' | 'wallMs'>;

/** Estimated memory of a record, excluding its result. */
export const callRecordBytes = 250;
/** Larger results are dropped before slots are, so that a few cannot displace many small ones. */
const smallResultMaxBytes = 512;
/** A stamp further ahead would raise the floor above the stamps of clients with correct clocks. */
export const stampAheadMaxMs = 30_000;
/** A suggested stamp is this far above the floor, which may rise before the client uses it. */
const stampMarginMs = 1000;
/** Eviction frees this share of the limit at once, which amortises its scan. */
const evictionShare = 1 / 16;
const sweepIntervalMs = 10_000;

export const createCallRecords = (limits: CallLimits): CallRecords => ({
  limits,
  accounts: new Map(),
  floor: undefined,
  bytes: 0,
});

export const findCallRecord = (
  calls: CallRecords,
  owner: string,
  slot: string,
): CallRecord | undefined => calls.accounts.get(owner)?.records.get(slot);

const getFloor = (calls: CallRecords, owner: string): CallFloor | undefined =>
  (calls.accounts.get(owner) ?? calls).floor;

/** Whether a write with this stamp is certainly new if its slot does not record it. */
export function isStampFresh(
  calls: CallRecords,
  owner: string,
  stampMs: number,
  { wallMs }: Clock,
): boolean {
  const floorMs = getFloor(calls, owner)?.stampMs ?? -1;
  if (stampMs <= floorMs) return false;
  // Before feature level 9 the write was recorded as an ordinary key, which lasts only this long.
  if (stampMs < wallMs - calls.limits.idleMaxMs) return false;
  return stampMs <= Math.max(wallMs, floorMs) + stampAheadMaxMs;
}

/** Returns a fresh stamp, and the time within which every slot that was used is still recorded. */
export function describeCallWindow(calls: CallRecords, owner: string, clock: Clock): CallExpiry {
  const { idleMaxMs } = calls.limits;
  const floor = getFloor(calls, owner);
  if (floor === undefined) return { stampMs: clock.wallMs, windowMs: idleMaxMs };
  return {
    stampMs: Math.max(clock.wallMs, floor.stampMs + stampMarginMs),
    windowMs: Math.min(idleMaxMs, clock.nowMs - floor.atMs),
  };
}

export function openCallAccount(calls: CallRecords, owner: string): CallAccount {
  const existingAccount = calls.accounts.get(owner);
  if (existingAccount !== undefined) return existingAccount;
  const account = { records: new Map(), floor: calls.floor, bytes: 0, largeBytes: 0 };
  calls.accounts.set(owner, account);
  return account;
}

/** Records a write in place of the previous one of its slot. */
export function addCallRecord(calls: CallRecords, owner: string, record: CallRecord): void {
  const account = openCallAccount(calls, owner);
  const previous = account.records.get(record.slot);
  if (previous !== undefined) removeRecord(calls, account, previous);
  // A client's clock can step back, and the floor must later cover every write of the slot.
  const stampMs = Math.max(record.stampMs, previous?.stampMs ?? 0);
  account.records.set(record.slot, stampMs === record.stampMs ? record : { ...record, stampMs });
  countRecord(calls, account, record, 1);
}

/** Frees space until the records fit, always at the expense of the caller that has the most. */
export function evictCallRecords(calls: CallRecords, maxBytes: number): void {
  while (calls.bytes > maxBytes) {
    const [owner, account] = [...calls.accounts].reduce((a, b) =>
      b[1].bytes > a[1].bytes ? b : a,
    );
    const keptBytes = account.bytes - Math.min(maxBytes * evictionShare, account.bytes / 4);
    const dropsResults = 2 * account.largeBytes > account.bytes;
    for (const record of account.records.values()) {
      if (dropsResults) dropLargeResult(calls, account, record);
      else forgetRecord(calls, owner, account, record);
      if (account.bytes <= keptBytes) break;
    }
  }
}

/** Forgets idle slots. It does so only when log time has entered a new interval since `sinceMs`. */
export function expireCallRecords(calls: CallRecords, sinceMs: number, nowMs: number): void {
  if (Math.floor(sinceMs / sweepIntervalMs) === Math.floor(nowMs / sweepIntervalMs)) return;
  for (const [owner, account] of calls.accounts) {
    for (const record of account.records.values()) {
      if (nowMs - record.atMs < calls.limits.idleMaxMs) break;
      forgetRecord(calls, owner, account, record);
    }
  }
}

/** Drops the selected results. Their slots stay, so that the writes never run again. */
export function dropCallResults(
  calls: CallRecords,
  isSelected: (result: ByteString) => boolean,
): void {
  for (const account of calls.accounts.values()) {
    for (const record of account.records.values()) {
      if (record.result !== undefined && isSelected(record.result))
        dropResult(calls, account, record);
    }
  }
}

function dropLargeResult(calls: CallRecords, account: CallAccount, record: CallRecord): void {
  if ((record.result?.length ?? 0) <= smallResultMaxBytes) return;
  dropResult(calls, account, record);
}

function dropResult(calls: CallRecords, account: CallAccount, record: CallRecord): void {
  const bareRecord = { ...record, result: undefined };
  countRecord(calls, account, record, -1);
  account.records.set(record.slot, bareRecord);
  countRecord(calls, account, bareRecord, 1);
}

function forgetRecord(
  calls: CallRecords,
  owner: string,
  account: CallAccount,
  record: CallRecord,
): void {
  removeRecord(calls, account, record);
  account.floor = raiseFloor(account.floor, record);
  if (account.records.size > 0) return;
  calls.floor = raiseFloor(calls.floor, account.floor);
  calls.accounts.delete(owner);
}

const raiseFloor = (floor: CallFloor | undefined, { stampMs, atMs }: CallFloor): CallFloor => ({
  stampMs: Math.max(stampMs, floor?.stampMs ?? 0),
  atMs: Math.max(atMs, floor?.atMs ?? 0),
});

function removeRecord(calls: CallRecords, account: CallAccount, record: CallRecord): void {
  account.records.delete(record.slot);
  countRecord(calls, account, record, -1);
}

function countRecord(
  calls: CallRecords,
  account: CallAccount,
  { result }: CallRecord,
  sign: 1 | -1,
): void {
  const resultBytes = result?.length ?? 0;
  calls.bytes += sign * (callRecordBytes + resultBytes);
  account.bytes += sign * (callRecordBytes + resultBytes);
  if (resultBytes > smallResultMaxBytes) account.largeBytes += sign * resultBytes;
}
