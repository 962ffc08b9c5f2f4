import {
  type ByteString,
  encodeUtf8,
  endOfPrefix,
  toBuffer,
} from '../../common/codec/byte-string.ts';

/*
 * Keys that start with byte 0 are reserved for locks and their waiters. They sort before all user
 * keys, and a range with no start begins after them.
 */

/** The smallest key that is not reserved. */
export const firstUserKey = '\u0001' as ByteString;
export const isReserved = (key: string): boolean => key.charCodeAt(0) === 0;

/** A range as sent by a client. An empty `start` or `end` means unbounded. */
export type KeyBounds = { readonly start: ByteString; readonly end: ByteString };
/** The half-open range `[start, end)`. An undefined `end` means unbounded. */
export type KeyRange = { readonly start: ByteString; readonly end: ByteString | undefined };

/** Converts client bounds to a range. An empty start skips the reserved keys. */
export const toKeyRange = ({ start, end }: KeyBounds): KeyRange => ({
  start: start === '' ? firstUserKey : start,
  end: end === '' ? undefined : end,
});

export const isWithin = ({ start, end }: KeyRange, key: string): boolean =>
  key >= start && (end === undefined || key < end);

const lockPrefix = '\0lock\0' as ByteString;
const waiterPrefix = '\0wait\0' as ByteString;

const prefixRange = (prefix: ByteString): KeyRange => ({
  start: prefix,
  end: endOfPrefix(prefix),
});

/** Returns the reserved key that stores a lock. */
export const lockKey = (name: string): ByteString =>
  `${lockPrefix}${encodeUtf8(name)}` as ByteString;
export const allLocks = prefixRange(lockPrefix);
export const allWaiters = prefixRange(waiterPrefix);

export const isLockKey = (key: string): boolean => key.startsWith(lockPrefix);
export const lockName = (key: ByteString): string =>
  toBuffer(key).subarray(lockPrefix.length).toString('utf8');

const hex = (number: number, digits: number): string => number.toString(16).padStart(digits, '0');
const ticketDigits = 14;

/**
 * Returns the key prefix of a lock's waiters. It includes the length of the name, so that the
 * waiters of locks `a` and `ab` do not mix.
 */
function waitQueuePrefix(name: string): ByteString {
  const bytes = encodeUtf8(name);
  return `${waiterPrefix}${hex(bytes.length, 4)}${bytes}` as ByteString;
}

/**
 * Returns the reserved key of a client waiting for a lock. `ticket` is its arrival number, so the
 * keys sort in FIFO order.
 */
export const waiterKey = (name: string, ticket: number): ByteString =>
  `${waitQueuePrefix(name)}${hex(ticket, ticketDigits)}` as ByteString;
export const waitQueueRange = (name: string): KeyRange => prefixRange(waitQueuePrefix(name));
export const parseTicket = (key: string): number => Number.parseInt(key.slice(-ticketDigits), 16);

/** Returns the name of the lock that a waiter's key belongs to. */
export const waiterLockName = (key: ByteString): string =>
  toBuffer(key).subarray(waitQueuePrefix('').length, -ticketDigits).toString('utf8');
