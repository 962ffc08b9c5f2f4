import {
  type ByteString,
  isByteString,
  toBuffer,
  toByteString,
} from '../../common/codec/byte-string.ts';
import { keyMaxBytes } from '../../machines/kv/item.ts';
import { isLongMigratedKey, storedKeyMaxBytes } from '../../machines/kv/migrated-key.ts';
import { isReservedKey } from '../../machines/kv/reserved.ts';

/**
 * Maximum length of a pagination cursor, which is base64-encoded JSON that contains a key. One key
 * byte takes up to six characters in JSON, and so eight in base64.
 */
const cursorMaxLength = 8 * storedKeyMaxBytes + 32;

/** The start key of the next page, and the revision at which the first page was read. */
export type Cursor = { readonly revision: number; readonly start: ByteString };

export const formatCursor = ({ revision, start }: Cursor): string =>
  Buffer.from(JSON.stringify([revision, start])).toString('base64url');

/**
 * Parses a cursor. Returns 'none' for an empty string (the first page) and undefined if invalid.
 */
export function parseCursor(text: string): Cursor | 'none' | undefined {
  if (text === '') return 'none';
  if (text.length > cursorMaxLength) return undefined;
  try {
    const [revision, start] = JSON.parse(Buffer.from(text, 'base64url').toString());
    if (!Number.isSafeInteger(revision) || revision < 1) return undefined;
    // A real cursor starts at a valid user key. A forged one must not reach internal keys.
    const isMigrated = isByteString(start, storedKeyMaxBytes) && isLongMigratedKey(start);
    const isKey =
      (isMigrated || isByteString(start, keyMaxBytes)) && start !== '' && !isReservedKey(start);
    return isKey ? { revision, start } : undefined;
  } catch {
    return undefined;
  }
}

/* A cursor over a lease's attached keys may start at an internal key, such as a lock. */

export const formatLeaseCursor = (next: ByteString): string => toBuffer(next).toString('base64url');

/** Parses a cursor, or returns undefined if it is invalid. An empty cursor means the first page. */
export function parseLeaseCursor(text: string): ByteString | undefined {
  const bytes = Buffer.from(text, 'base64url');
  const isValid = bytes.length <= storedKeyMaxBytes && bytes.toString('base64url') === text;
  return isValid ? toByteString(bytes) : undefined;
}
