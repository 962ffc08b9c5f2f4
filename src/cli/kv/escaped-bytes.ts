import { quoteToken } from '../../common/tokenize.ts';

/*
 * Keeps bytes that are not UTF-8 in a string, as Python does (PEP 383): the bytes 0x80 to 0xff become
 * the unpaired surrogates U+DC80 to U+DCFF, which no text contains. They are printed as `\udcff`.
 */

const surrogateBase = 0xdc00;
const escapedBytePattern = /([\udc80-\udcff])/gu;

export const escapeBytes = (bytes: Buffer): string =>
  bytes
    .toString('latin1')
    .replaceAll(/[\x80-\xff]/g, byte => String.fromCharCode(surrogateBase + byte.charCodeAt(0)));

/** Encodes text as UTF-8, and its escaped bytes as themselves. */
export const toBytes = (text: string): Buffer =>
  Buffer.concat(
    text
      .split(escapedBytePattern)
      .map((part, index) =>
        index % 2 === 0 ? Buffer.from(part) : Buffer.of(part.charCodeAt(0) - surrogateBase),
      ),
  );

/** Whether the text has escaped bytes, and no other unpaired surrogate. */
export const isBinary = (text: string): boolean =>
  !text.isWellFormed() && text.replaceAll(escapedBytePattern, '').isWellFormed();

/** Makes the escaped bytes printable. */
export const showBytes = (text: string): string =>
  text.replaceAll(escapedBytePattern, byte => `\\u${byte.charCodeAt(0).toString(16)}`);

/** Quotes a key or value, so that a line of `kv` reads it back with the same bytes. */
export const quoteBytes = (text: string): string => showBytes(quoteToken(text));

/** Returns a JSON field as the HTTP API has it: `NAME` for text, and `NAME_base64` for other bytes. */
export const toValueField = (name: string, value: string | undefined): object =>
  value !== undefined && isBinary(value)
    ? { [`${name}_base64`]: toBytes(value).toString('base64') }
    : { [name]: value ?? null };
