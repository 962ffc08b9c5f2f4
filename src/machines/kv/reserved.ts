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
export const isReservedKey = (key: string): boolean => key.charCodeAt(0) === 0;

/** A range as sent by a client. An empty `start` or `end` means unbounded. */
export type KeyBounds = { readonly start: ByteString; readonly end: ByteString };
/** The half-open range `[start, end)`. An undefined `end` means unbounded. */
export type KeyRange = { readonly start: ByteString; readonly end: ByteString | undefined };

/** Converts client bounds to a range. An empty start skips the reserved keys. */
export const toKeyRange = ({ start, end }: KeyBounds): KeyRange => ({
  start: start === '' ? firstUserKey : start,
  end: end === '' ? undefined : end,
});

export const isKeyInRange = ({ start, end }: KeyRange, key: string): boolean =>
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
export const lockKeyRange = prefixRange(lockPrefix);
export const waiterKeyRange = prefixRange(waiterPrefix);

export const isLockKey = (key: string): boolean => key.startsWith(lockPrefix);
export const parseLockName = (key: ByteString): string =>
  toBuffer(key).subarray(lockPrefix.length).toString('utf8');

const toHex = (number: number, digits: number): string => number.toString(16).padStart(digits, '0');
const waitTicketDigits = 14;

/**
 * Returns the key prefix of a lock's waiters. It includes the length of the name, so that the
 * waiters of locks `a` and `ab` do not mix.
 */
function waitQueuePrefix(name: string): ByteString {
  const bytes = encodeUtf8(name);
  return `${waiterPrefix}${toHex(bytes.length, 4)}${bytes}` as ByteString;
}

/**
 * Returns the reserved key of a client waiting for a lock. `ticket` is its arrival number, so the
 * keys sort in FIFO order.
 */
export const waiterKey = (name: string, ticket: number): ByteString =>
  `${waitQueuePrefix(name)}${toHex(ticket, waitTicketDigits)}` as ByteString;
export const waitQueueRange = (name: string): KeyRange => prefixRange(waitQueuePrefix(name));
export const parseWaitTicket = (key: string): number =>
  Number.parseInt(key.slice(-waitTicketDigits), 16);

/** Returns the name of the lock that a waiter's key belongs to. */
export const parseWaiterLockName = (key: ByteString): string =>
  toBuffer(key).subarray(waitQueuePrefix('').length, -waitTicketDigits).toString('utf8');
