/*
 * Checks the tokens of UTF-8 JSON (RFC 8259). Each function takes the offset of a token and returns
 * the offset after it. For an invalid token, it returns the negative number `~errorOffset`.
 */

const [quote, backslash, minus, plus, dot, zero, nine] = [0x22, 0x5c, 0x2d, 0x2b, 0x2e, 0x30, 0x39];
const [lowerE, upperE, lowerU] = [0x65, 0x45, 0x75];
const endOfInput = -1;
const literalsByFirstByte = new Map(
  ['true', 'false', 'null'].map(word => [word.charCodeAt(0), word]),
);
const escapeBytes = new Set(Buffer.from('"\\/bfnrt'));
const hexDigits = new Set(Buffer.from('0123456789abcdefABCDEF'));

/** Returns -1 after the end. Reading beyond it would make V8 use slower code. */
export const byteAt = (bytes: Uint8Array, offset: number): number =>
  offset < bytes.length ? (bytes[offset] as number) : endOfInput;

export function skipSpace(bytes: Uint8Array, start: number): number {
  for (let offset = start; ; offset += 1) {
    const byte = byteAt(bytes, offset);
    if (byte > 0x20 || (byte !== 0x20 && byte !== 0x0a && byte !== 0x0d && byte !== 0x09))
      return offset;
  }
}

export function skipScalar(bytes: Uint8Array, start: number): number {
  const firstByte = byteAt(bytes, start);
  if (firstByte === quote) return skipString(bytes, start);
  if (firstByte <= nine) return skipNumber(bytes, start);
  const literal = literalsByFirstByte.get(firstByte);
  if (literal === undefined) return ~start;
  for (let index = 1; index < literal.length; index += 1)
    if (byteAt(bytes, start + index) !== literal.charCodeAt(index)) return ~(start + index);
  return start + literal.length;
}

/** Takes the byte at `start` for the opening quote. */
export function skipString(bytes: Uint8Array, start: number): number {
  let offset = start + 1;
  for (const { length } = bytes; offset < length;) {
    const byte = bytes[offset] as number;
    if (byte === 0x22) return offset + 1;
    if (byte >= 0x20 && byte < 0x80 && byte !== 0x5c) offset += 1;
    else {
      offset = skipSpecialCharacter(bytes, offset);
      if (offset < 0) return offset;
    }
  }
  return ~offset;
}

function skipSpecialCharacter(bytes: Uint8Array, start: number): number {
  if (bytes[start] !== backslash) return skipMultiByteCharacter(bytes, start);
  const kind = byteAt(bytes, start + 1);
  if (kind !== lowerU) return escapeBytes.has(kind) ? start + 2 : ~(start + 1);
  for (let offset = start + 2; offset < start + 6; offset += 1)
    if (!hexDigits.has(byteAt(bytes, offset))) return ~offset;
  return start + 6;
}

/** RFC 3629 §4: no overlong forms, no surrogates, nothing above U+10FFFF. */
function skipMultiByteCharacter(bytes: Uint8Array, start: number): number {
  const lead = byteAt(bytes, start);
  if (lead < 0xc2 || lead > 0xf4) return ~start;
  if (isForbiddenPair(lead, byteAt(bytes, start + 1))) return ~(start + 1);
  const end = start + 2 + Number(lead >= 0xe0) + Number(lead >= 0xf0);
  for (let offset = start + 1; offset < end; offset += 1)
    if ((byteAt(bytes, offset) & 0xc0) !== 0x80) return ~offset;
  return end;
}

const isForbiddenPair = (lead: number, second: number): boolean =>
  lead === (second < 0xa0 ? 0xe0 : 0xed) || lead === (second < 0x90 ? 0xf0 : 0xf4);

function skipNumber(bytes: Uint8Array, start: number): number {
  let offset = byteAt(bytes, start) === minus ? start + 1 : start;
  offset = byteAt(bytes, offset) === zero ? offset + 1 : skipDigits(bytes, offset);
  if (offset >= 0 && byteAt(bytes, offset) === dot) offset = skipDigits(bytes, offset + 1);
  if (offset < 0) return offset;
  const next = byteAt(bytes, offset);
  if (next !== lowerE && next !== upperE) return offset;
  const sign = byteAt(bytes, offset + 1);
  return skipDigits(bytes, offset + (sign === plus || sign === minus ? 2 : 1));
}

function skipDigits(bytes: Uint8Array, start: number): number {
  let offset = start;
  while (byteAt(bytes, offset) >= zero && byteAt(bytes, offset) <= nine) offset += 1;
  return offset > start ? offset : ~offset;
}

/**
 * Skips members of the form `"name":scalar,` without whitespace, which make up most JSON that a
 * program writes. Returns the start of the first other member, or of the first after `end`.
 */
export function skipPlainMembers(
  bytes: Uint8Array,
  words: DataView,
  start: number,
  end: number,
): number {
  let offset = start;
  while (offset <= end && byteAt(bytes, offset) === 0x22) {
    const nameEnd = skipStringByWords(bytes, words, offset);
    if (nameEnd < 0 || byteAt(bytes, nameEnd) !== 0x3a) break;
    const valueEnd =
      byteAt(bytes, nameEnd + 1) === 0x22
        ? skipStringByWords(bytes, words, nameEnd + 1)
        : skipScalar(bytes, nameEnd + 1);
    if (valueEnd < 0 || byteAt(bytes, valueEnd) !== 0x2c) break;
    offset = valueEnd + 1;
  }
  return offset;
}

/** Like `skipString`, but tests four bytes at a time for as long as they are plain ASCII. */
function skipStringByWords(bytes: Uint8Array, words: DataView, start: number): number {
  let offset = start + 1;
  for (const lastOffset = bytes.length - 4; offset <= lastOffset; offset += 4) {
    const word = words.getInt32(offset, true);
    // Sets the top bit of the first byte that is not ASCII, a control character or quote, or a backslash.
    const found =
      (word | ((word ^ 0x02020202) - 0x21212121) | ((word ^ 0x5c5c5c5c) - 0x01010101)) & 0x80808080;
    if (found === 0) continue;
    offset += (31 - Math.clz32(found & -found)) >> 3;
    if (bytes[offset] === 0x22) return offset + 1;
    break;
  }
  return skipString(bytes, offset - 1);
}
