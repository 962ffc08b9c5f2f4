/**
 * Binary data as a Latin-1 string, one character per byte. Unlike Buffers, these strings are
 * immutable, compare in byte order and need no second heap object.
 */
export type ByteString = string & { readonly __bytes: never };

/** Returns a Buffer view of the bytes without copying them. */
export const asBuffer = (bytes: Uint8Array): Buffer =>
  Buffer.isBuffer(bytes) ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);

export const toByteString = (bytes: Uint8Array): ByteString =>
  asBuffer(bytes).toString('latin1') as ByteString;

export const toBuffer = (text: ByteString): Buffer => Buffer.from(text, 'latin1');

/** Encodes a string as UTF-8. ASCII strings need no conversion. */
export const encodeUtf8 = (text: string): ByteString =>
  Buffer.byteLength(text) === text.length
    ? (text as ByteString)
    : toByteString(Buffer.from(text, 'utf8'));

/** Decodes UTF-8 bytes without an intermediate copy. */
export const decodeUtf8Bytes = (bytes: Uint8Array): string => asBuffer(bytes).toString('utf8');

/** Returns the longest prefix of `text` that fits into `maxBytes` of UTF-8. */
export function truncateUtf8(text: string, maxBytes: number): string {
  const bytes = Buffer.from(text, 'utf8');
  if (bytes.length <= maxBytes) return text;
  // A split character decodes to U+FFFD, whose three bytes could exceed the limit.
  return bytes.toString('utf8', 0, maxBytes).replace(/\uFFFD$/, '');
}

/** Returns the longest suffix of `text` that fits into `maxBytes` of UTF-8. */
export function tailUtf8(text: string, maxBytes: number): string {
  const bytes = Buffer.from(text, 'utf8');
  if (bytes.length <= maxBytes) return text;
  // The continuation bytes of a split character decode to U+FFFD.
  return bytes.toString('utf8', bytes.length - maxBytes).replace(/^\uFFFD+/, '');
}

/** Decodes a ByteString as UTF-8. Invalid sequences become U+FFFD. */
export const decodeUtf8 = (bytes: ByteString): string =>
  Buffer.byteLength(bytes) === bytes.length ? bytes : toBuffer(bytes).toString('utf8');

/** Whether `value` is a string of at most `lengthMax` characters, all below 256. */
export const isByteString = (value: unknown, lengthMax: number): value is ByteString =>
  typeof value === 'string' && value.length <= lengthMax && !/[\u0100-\uffff]/.test(value);

/** Returns the exclusive end of the range that contains only `key`. */
export const endOfKey = (key: ByteString): ByteString => `${key}\0` as ByteString;

/**
 * Returns the exclusive end of the range of keys with `prefix`, by incrementing its last byte below
 * 255 and dropping the rest. Returns '' (unbounded) if there is no such byte.
 */
export function endOfPrefix(prefix: ByteString): ByteString {
  let length = prefix.length;
  while (length > 0 && prefix.charCodeAt(length - 1) === 255) length -= 1;
  if (length === 0) return '' as ByteString;
  const incrementedByte = String.fromCharCode(prefix.charCodeAt(length - 1) + 1);
  return `${prefix.slice(0, length - 1)}${incrementedByte}` as ByteString;
}
