import { type ByteString, bytesOf, endOfKey, textOf } from '../../common/codec/byte-string.ts';
import { quoted } from '../../common/tokenize.ts';
import { mebibyte } from '../../common/types.ts';
import type { KeyBounds } from './reserved.ts';

/*
 * Formats key operations for logs.txt, using the interactive prompt's syntax where one exists. If a
 * key is not valid UTF-8, both key and value are written in base64.
 */

type Put = {
  readonly key: ByteString;
  readonly value: ByteString;
  readonly type: string;
  readonly ttlMs: number | undefined;
  readonly lease: number | undefined;
};

export function putText({ key, value, type, ttlMs, lease }: Put): string {
  const kind = type === 'text/plain' ? '' : ` TYPE ${quoted(type)}`;
  const life = ttlMs === undefined ? '' : ` TTL ${ttlMs}`;
  const held = lease === undefined ? '' : ` LEASE ${lease}`;
  const rest = `${kind}${life}${held}`;
  if (!isText(key)) return `SET_RAW ${base64(key)} ${base64(value)}${rest}`;
  return isText(value) && !isLargeBinary(value)
    ? `SET ${quoted(textOf(key))} ${quoted(textOf(value))}${rest}`
    : `SET_BASE64 ${quoted(textOf(key))} ${base64(value)}${rest}`;
}

export const addText = ({ key, by }: { readonly key: ByteString; readonly by: number }): string =>
  isText(key) ? `INCR ${quoted(textOf(key))} ${by}` : `INCR_RAW ${base64(key)} ${by}`;

export const deleteText = (bounds: KeyBounds): string => boundsText('DEL', 'DEL_RANGE', bounds);
export const rangeText = (bounds: KeyBounds): string => boundsText('GET', 'KEYS', bounds);

/** Formats a range, using the single-key command if it covers exactly one key. */
function boundsText(one: string, many: string, { start, end }: KeyBounds): string {
  const isOne = start !== '' && end === endOfKey(start);
  const bounds = isOne ? [start] : [start, end];
  const name = isOne ? one : many;
  if (!bounds.every(isText)) return `${name}_RAW ${bounds.map(base64).join(' ')}`;
  return `${name} ${bounds.map(word).join(' ')}`;
}

const word = (key: ByteString): string => (key === '' ? '""' : quoted(textOf(key)));
const base64 = (bytes: ByteString): string => bytesOf(bytes).toString('base64') || '""';
const isText = (bytes: ByteString): boolean =>
  Buffer.from(textOf(bytes), 'utf8').equals(bytesOf(bytes));

/** An escaped control character takes six bytes, so a large value could exhaust a small heap. */
const isLargeBinary = (value: ByteString): boolean =>
  value.length > mebibyte && /[^\t\n\r -~\x80-\xff]/.test(value);
