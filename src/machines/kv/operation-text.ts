import { type ByteString, decodeUtf8, endOfKey, toBuffer } from '../../common/codec/byte-string.ts';
import { quoteToken } from '../../common/tokenize.ts';
import { mebibyte } from '../../common/types.ts';
import type { KeyBounds } from './reserved.ts';

/*
 * Formats key operations for logs.txt, using the interactive prompt's syntax where one exists. If a
 * key is not valid UTF-8, both key and value are written in base64.
 */

type PutFields = {
  readonly key: ByteString;
  readonly value: ByteString;
  readonly type: string;
  readonly ttlMs: number | undefined;
  readonly lease: number | undefined;
};

export function formatPut({ key, value, type, ttlMs, lease }: PutFields): string {
  const typeClause = type === 'text/plain' ? '' : ` TYPE ${quoteToken(type)}`;
  const ttlClause = ttlMs === undefined ? '' : ` TTL ${ttlMs}`;
  const leaseClause = lease === undefined ? '' : ` LEASE ${lease}`;
  const optionClauses = `${typeClause}${ttlClause}${leaseClause}`;
  if (!isUtf8(key)) return `SET_RAW ${toBase64(key)} ${toBase64(value)}${optionClauses}`;
  return isUtf8(value) && !isLargeBinary(value)
    ? `SET ${quoteToken(decodeUtf8(key))} ${quoteToken(decodeUtf8(value))}${optionClauses}`
    : `SET_BASE64 ${quoteToken(decodeUtf8(key))} ${toBase64(value)}${optionClauses}`;
}

export const formatIncrement = ({
  key,
  by,
}: {
  readonly key: ByteString;
  readonly by: number;
}): string =>
  isUtf8(key) ? `INCR ${quoteToken(decodeUtf8(key))} ${by}` : `INCR_RAW ${toBase64(key)} ${by}`;

export const formatDelete = (bounds: KeyBounds): string => formatBounds('DEL', 'DEL_RANGE', bounds);
export const formatRange = (bounds: KeyBounds): string => formatBounds('GET', 'KEYS', bounds);

/** Formats a range, using the single-key command if it covers exactly one key. */
function formatBounds(keyCommand: string, rangeCommand: string, { start, end }: KeyBounds): string {
  const isSingleKey = start !== '' && end === endOfKey(start);
  const bounds = isSingleKey ? [start] : [start, end];
  const name = isSingleKey ? keyCommand : rangeCommand;
  if (!bounds.every(isUtf8)) return `${name}_RAW ${bounds.map(toBase64).join(' ')}`;
  return `${name} ${bounds.map(quoteKey).join(' ')}`;
}

const quoteKey = (key: ByteString): string => (key === '' ? '""' : quoteToken(decodeUtf8(key)));
const toBase64 = (bytes: ByteString): string => toBuffer(bytes).toString('base64') || '""';
const isUtf8 = (bytes: ByteString): boolean =>
  Buffer.from(decodeUtf8(bytes), 'utf8').equals(toBuffer(bytes));

/**
 * Whether a value is over 1 MiB and contains control characters. Escaping takes six bytes for each,
 * which could exhaust a small heap.
 */
const isLargeBinary = (value: ByteString): boolean =>
  value.length > mebibyte && /[^\t\n\r -~\x80-\xff]/.test(value);
