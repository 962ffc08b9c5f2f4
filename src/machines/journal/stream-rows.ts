/*
 * Packs streams into a string with one byte per character, which V8 stores without any overhead per
 * row. A row is the length of the packed name, that name, and the numbers `first` and `last - first`.
 * Numbers are varints. A packed name is UTF-8, with 17 bytes for each UUID in lower case.
 */

import { cacheLast } from '../../common/collections/cache-last.ts';

/** A stream with the sequence numbers of its first and last entry. */
export type StreamRecord = { readonly name: string; readonly first: number; readonly last: number };

const uuidPattern = /[\da-f]{8}-[\da-f]{4}-[\da-f]{4}-[\da-f]{4}-[\da-f]{12}/g;
/** No UTF-8 text contains this byte. */
const uuidMarker = 0xff;
const uuidBytes = 16;
const uuidLength = 36;
const dash = 0x2d;
const hexDigits = Buffer.from('0123456789abcdef');
/** Holds the longest name in either form. */
const scratch = Buffer.alloc(1024);

const hasDashBefore = (uuidByte: number): boolean =>
  uuidByte >= 4 && uuidByte <= 10 && uuidByte % 2 === 0;
const readHexDigit = (code: number): number => (code & 0xf) + (code >> 6) * 9;

/** Its length decides the weight of a stream, so the result is replicated behaviour. */
export const packName = cacheLast((name: string): string => {
  let [sizeBytes, start] = [0, 0];
  uuidPattern.lastIndex = 0;
  while (uuidPattern.test(name)) {
    let at = uuidPattern.lastIndex - uuidLength;
    if (at > start) sizeBytes += scratch.write(name.slice(start, at), sizeBytes);
    scratch[sizeBytes++] = uuidMarker;
    for (let uuidByte = 0; uuidByte < uuidBytes; uuidByte += 1, at += 2) {
      if (hasDashBefore(uuidByte)) at += 1;
      scratch[sizeBytes++] =
        16 * readHexDigit(name.charCodeAt(at)) + readHexDigit(name.charCodeAt(at + 1));
    }
    start = at;
  }
  if (start < name.length) sizeBytes += scratch.write(name.slice(start), sizeBytes);
  return scratch.toString('latin1', 0, sizeBytes);
});

export const packRow = (packedName: string, { first, last }: StreamRecord): string =>
  packNumber(packedName.length) + packedName + packNumber(first) + packNumber(last - first);

function packNumber(value: number): string {
  const low = value % 0x80;
  return value === low
    ? String.fromCharCode(low)
    : String.fromCharCode(low | 0x80) + packNumber((value - low) / 0x80);
}

/** V8 copies the parts of a join, whereas a slice or a concatenation keeps the strings that it came from. */
export const joinRows = (...parts: readonly string[]): string => parts.join('');

export const copyRows = (rows: string): string => joinRows(rows.slice(0, 1), rows.slice(1));

/** Returns the start of the next row. */
export function skipRow(rows: string, start: number): number {
  const low = rows.charCodeAt(start);
  let at =
    low < 0x80 ? start + 1 + low : start + 2 + (low - 0x80) + 0x80 * rows.charCodeAt(start + 1);
  while (rows.charCodeAt(at++) >= 0x80);
  while (rows.charCodeAt(at++) >= 0x80);
  return at;
}

/** Moves through packed rows. Its fields describe the row that the last `next` has reached. */
export class RowCursor {
  start = 0;
  end = 0;
  first = 0;
  last = 0;
  nameBytes = 0;
  #nameStart = 0;
  readonly #rows: string;

  constructor(rows: string) {
    this.#rows = rows;
  }

  /** Returns false after the last row. */
  next(): boolean {
    this.start = this.end;
    if (this.end === this.#rows.length) return false;
    this.nameBytes = this.#readNumber();
    this.#nameStart = this.end;
    this.end += this.nameBytes;
    this.first = this.#readNumber();
    this.last = this.first + this.#readNumber();
    return true;
  }

  /** Moves to the row that starts at an offset. */
  moveTo(start: number): this {
    this.end = start;
    this.next();
    return this;
  }

  /** Moves to the row with a name. Returns false if there is none. */
  find(packedName: string): boolean {
    const rows = this.#rows;
    const key = packNumber(packedName.length) + packedName;
    let start = 0;
    for (let match = rows.indexOf(key); match >= 0; match = rows.indexOf(key, start)) {
      // A match can also lie within other rows.
      while (start < match) start = skipRow(rows, start);
      if (start !== match) continue;
      this.moveTo(start);
      return true;
    }
    return false;
  }

  get row(): string {
    return this.#rows.slice(this.start, this.end);
  }

  readName(): string {
    const rows = this.#rows;
    let sizeBytes = 0;
    for (let at = this.#nameStart; at < this.#nameStart + this.nameBytes;) {
      const code = rows.charCodeAt(at++);
      if (code !== uuidMarker) {
        scratch[sizeBytes++] = code;
        continue;
      }
      for (let uuidByte = 0; uuidByte < uuidBytes; uuidByte += 1) {
        if (hasDashBefore(uuidByte)) scratch[sizeBytes++] = dash;
        const value = rows.charCodeAt(at++);
        scratch[sizeBytes++] = hexDigits[value >> 4] ?? 0;
        scratch[sizeBytes++] = hexDigits[value & 0xf] ?? 0;
      }
    }
    return scratch.toString('utf8', 0, sizeBytes);
  }

  #readNumber(): number {
    for (let value = 0, factor = 1; ; factor *= 0x80) {
      const code = this.#rows.charCodeAt(this.end++);
      value += (code & 0x7f) * factor;
      if (code < 0x80) return value;
    }
  }
}
