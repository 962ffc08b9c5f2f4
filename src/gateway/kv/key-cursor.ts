import {
  type ByteString,
  byteStringOf,
  bytesOf,
  isByteString,
} from '../../common/codec/byte-string.ts';
import { keyMaxBytes } from '../../machines/kv/item.ts';
import { isLongMigratedKey, storedKeyMaxBytes } from '../../machines/kv/migrated-key.ts';
import { isReserved } from '../../machines/kv/reserved.ts';

/** A control byte takes six characters in JSON, which are eight in Base64. */
const textMaxLength = 8 * storedKeyMaxBytes + 32;

/** Where the next page begins, and the revision at which the first one was read. */
export type Cursor = { readonly revision: number; readonly start: ByteString };

export const cursorText = ({ revision, start }: Cursor): string =>
  Buffer.from(JSON.stringify([revision, start])).toString('base64url');

/** Empty: the first page. Undefined when it is no cursor of ours. */
export function cursorOf(text: string): Cursor | 'none' | undefined {
  if (text === '') return 'none';
  if (text.length > textMaxLength) return undefined;
  try {
    const [revision, start] = JSON.parse(Buffer.from(text, 'base64url').toString());
    if (!Number.isSafeInteger(revision) || revision < 1) return undefined;
    // It begins at a key of people's: anything else was made up, and may be no key at all.
    const isMigrated = isByteString(start, storedKeyMaxBytes) && isLongMigratedKey(start);
    const isKey =
      (isMigrated || isByteString(start, keyMaxBytes)) && start !== '' && !isReserved(start);
    return isKey ? { revision, start } : undefined;
  } catch {
    return undefined;
  }
}

/* Pages of what hangs on a lease begin at a key, of people's or of the cluster's own. */

export const attachedCursorText = (next: ByteString): string => bytesOf(next).toString('base64url');

/** Empty: the first page. Undefined when it is no cursor of ours. */
export function attachedCursorOf(text: string): ByteString | undefined {
  const bytes = Buffer.from(text, 'base64url');
  const isOurs = bytes.length <= storedKeyMaxBytes && bytes.toString('base64url') === text;
  return isOurs ? byteStringOf(bytes) : undefined;
}
