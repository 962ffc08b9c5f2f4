import type { ByteString } from '../../../common/codec/byte-string.ts';
import { PersistentMap } from '../../../common/collections/persistent-map.ts';

/** A key's value and metadata in version 0.1, where revisions are log indexes. */
export type LegacyRecord = {
  readonly value: ByteString;
  /** The content type of the value, as supplied by the client. */
  readonly type: string;
  /** Writes since the key was created, the first included. */
  readonly version: number;
  readonly createRevision: number;
  readonly modRevision: number;
  /** Log time at which the key expires. Undefined if it has no TTL. */
  readonly expiresAtMs: number | undefined;
};

/** A lock that is held until it expires. A later holder always has a greater token. */
export type LegacyLock = {
  readonly holder: string;
  readonly token: number;
  readonly expiresAtMs: number;
};

type LegacyDeadline = { readonly key: ByteString } | { readonly lock: string };

/** All keys and locks, as an immutable value. */
export type LegacyContents = {
  readonly keys: PersistentMap<LegacyRecord>;
  readonly locks: PersistentMap<LegacyLock>;
  /** Expiring keys and locks, ordered by deadline. */
  readonly deadlines: PersistentMap<LegacyDeadline>;
};

export const emptyContents: LegacyContents = {
  keys: PersistentMap.empty(),
  locks: PersistentMap.empty(),
  deadlines: PersistentMap.empty(),
};

/** Builds the contents from keys and locks, deriving the deadline index. */
export function restoreContents(
  keys: PersistentMap<LegacyRecord>,
  locks: PersistentMap<LegacyLock>,
): LegacyContents {
  const deadlines: (readonly [string, LegacyDeadline])[] = [];
  for (const [key, { expiresAtMs }] of keys.entries()) {
    if (expiresAtMs === undefined) continue;
    deadlines.push([deadlineKey(expiresAtMs, 'key', key), { key: key as ByteString }]);
  }
  for (const [lock, { expiresAtMs }] of locks.entries()) {
    deadlines.push([deadlineKey(expiresAtMs, 'lock', lock), { lock }]);
  }
  deadlines.sort(([a], [b]) => (a < b ? -1 : 1));
  return { keys, locks, deadlines: PersistentMap.fromSorted(deadlines) };
}

const deadlineKey = (atMs: number, kind: 'key' | 'lock', name: string): string =>
  `${Math.ceil(atMs).toString(16).padStart(14, '0')}${kind}${name}`;

const parseDeadlineMs = (key: string): number => Number.parseInt(key.slice(0, 14), 16);

/** Returns the contents with the key set to `record`, or deleted if that is undefined. */
export function withRecord(
  contents: LegacyContents,
  key: ByteString,
  record: LegacyRecord | undefined,
): LegacyContents {
  const previousRecord = contents.keys.get(key);
  let { deadlines } = contents;
  if (previousRecord?.expiresAtMs !== undefined) {
    deadlines = deadlines.without(deadlineKey(previousRecord.expiresAtMs, 'key', key));
  }
  if (record?.expiresAtMs !== undefined) {
    deadlines = deadlines.with(deadlineKey(record.expiresAtMs, 'key', key), { key });
  }
  const keys = record === undefined ? contents.keys.without(key) : contents.keys.with(key, record);
  return { ...contents, keys, deadlines };
}

export function withLock(
  contents: LegacyContents,
  name: string,
  lock: LegacyLock | undefined,
): LegacyContents {
  const previousLock = contents.locks.get(name);
  let { deadlines } = contents;
  if (previousLock !== undefined) {
    deadlines = deadlines.without(deadlineKey(previousLock.expiresAtMs, 'lock', name));
  }
  if (lock !== undefined) {
    deadlines = deadlines.with(deadlineKey(lock.expiresAtMs, 'lock', name), { lock: name });
  }
  const locks = lock === undefined ? contents.locks.without(name) : contents.locks.with(name, lock);
  return { ...contents, locks, deadlines };
}

/** Returns the key or lock, or undefined if it has expired but has not been removed yet. */
const ifUnexpired = <T extends { readonly expiresAtMs: number | undefined }>(
  item: T | undefined,
  nowMs: number,
): T | undefined =>
  item?.expiresAtMs === undefined || item.expiresAtMs > nowMs ? item : undefined;

export const findUnexpiredKey = (
  contents: LegacyContents,
  key: string,
  nowMs: number,
): LegacyRecord | undefined => ifUnexpired(contents.keys.get(key), nowMs);

export const findUnexpiredLock = (
  contents: LegacyContents,
  name: string,
  nowMs: number,
): LegacyLock | undefined => ifUnexpired(contents.locks.get(name), nowMs);

const sortNames = (names: readonly string[]): string[] =>
  names.toSorted((a, b) => (a < b ? -1 : 1));

/** Removes at most `limit` expired keys and locks, earliest deadline first. */
export function removeExpired(
  contents: LegacyContents,
  nowMs: number,
  limit: number,
): LegacyContents {
  const expiredDeadlineKeys: string[] = [];
  const keys: ByteString[] = [];
  const locks: string[] = [];
  for (const [indexKey, deadline] of contents.deadlines.entries()) {
    if (parseDeadlineMs(indexKey) > nowMs || expiredDeadlineKeys.length >= limit) break;
    expiredDeadlineKeys.push(indexKey);
    if ('key' in deadline) keys.push(deadline.key);
    else locks.push(deadline.lock);
  }
  return {
    keys: contents.keys.withoutAll(sortNames(keys)),
    locks: contents.locks.withoutAll(sortNames(locks)),
    deadlines: contents.deadlines.withoutAll(expiredDeadlineKeys),
  };
}
