import { asBuffer } from './byte-string.ts';

/** The input is not a valid encoding. */
export class MalformedBytes extends Error {
  override readonly name: string = 'MalformedBytes';
}

/** Strings up to this size are checked for pure ASCII, which is cheaper than using TextDecoder. */
const asciiFastPathMaxBytes = 64;
/**
 * Recent short ASCII strings, by a hash of their bytes. Server IDs, queue names and content types
 * recur in every message, and comparing one is cheaper than creating it again.
 */
const recentStrings = new Array<string>(1024).fill('');
const utf8Decoder = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

/** Decodes the output of a ByteWriter. Throws MalformedBytes for invalid input. */
export class ByteReader {
  readonly #bytes: Buffer;
  #offset = 0;

  constructor(bytes: Uint8Array) {
    this.#bytes = asBuffer(bytes);
  }

  get isAtEnd(): boolean {
    return this.#offset === this.#bytes.length;
  }

  get remainingBytes(): number {
    return this.#bytes.length - this.#offset;
  }

  byte(): number {
    const value = this.#bytes[this.#offset];
    if (value === undefined) throw this.#malformedError('unexpected end of input');
    this.#offset += 1;
    return value;
  }

  count(): number {
    const firstByte = this.byte();
    return firstByte < 0x80 ? firstByte : this.#readMultiByteVarint(firstByte);
  }

  #readMultiByteVarint(firstByte: number): number {
    let value = firstByte & 0x7f;
    let factor = 0x80;
    for (;;) {
      const byte = this.byte();
      value += (byte & 0x7f) * factor;
      if (byte < 0x80) {
        // Reject zero padding, so that each number has exactly one encoding.
        if (byte === 0) throw this.#malformedError('non-canonical varint');
        break;
      }
      factor *= 0x80;
      if (factor > 2 ** 49) throw this.#malformedError('varint longer than 8 bytes');
    }
    if (!Number.isSafeInteger(value)) throw this.#malformedError('varint above 2^53 - 1');
    return value;
  }

  float(): number {
    this.#requireBytes(8);
    const value = this.#bytes.readDoubleLE(this.#offset);
    this.#offset += 8;
    return value;
  }

  /** A view of the next bytes, not a copy. */
  raw(sizeBytes: number): Uint8Array {
    this.#requireBytes(sizeBytes);
    const { buffer, byteOffset } = this.#bytes;
    const view = new Uint8Array(buffer, byteOffset + this.#offset, sizeBytes);
    this.#offset += sizeBytes;
    return view;
  }

  latin1(sizeBytes: number): string {
    this.#requireBytes(sizeBytes);
    this.#offset += sizeBytes;
    return this.#bytes.toString('latin1', this.#offset - sizeBytes, this.#offset);
  }

  utf8(maxBytes: number): string {
    const sizeBytes = this.count();
    if (sizeBytes > maxBytes)
      throw this.#malformedError(`oversized string (${sizeBytes} bytes, limit ${maxBytes})`);
    this.#requireBytes(sizeBytes);
    const ascii = sizeBytes <= asciiFastPathMaxBytes ? this.#readAscii(sizeBytes) : undefined;
    if (ascii !== undefined) return ascii;
    try {
      return utf8Decoder.decode(this.raw(sizeBytes));
    } catch (error) {
      if (!(error instanceof TypeError)) throw error;
      throw this.#malformedError('invalid UTF-8');
    }
  }

  /** Throws if any input is left. */
  end(): void {
    if (!this.isAtEnd) throw this.#malformedError(`${this.remainingBytes} trailing bytes`);
  }

  #continuesWith(text: string): boolean {
    for (let index = 0; index < text.length; index += 1) {
      if (this.#bytes[this.#offset + index] !== text.charCodeAt(index)) return false;
    }
    return true;
  }

  /** Returns undefined, and reads nothing, unless all the bytes are ASCII. */
  #readAscii(sizeBytes: number): string | undefined {
    let slot = 0;
    for (let offset = this.#offset; offset < this.#offset + sizeBytes; offset += 1) {
      const byte = this.#bytes[offset] ?? 0;
      if (byte >= 0x80) return undefined;
      slot = (31 * slot + byte) & (recentStrings.length - 1);
    }
    const recent = recentStrings[slot] ?? '';
    if (recent.length === sizeBytes && this.#continuesWith(recent)) {
      this.#offset += sizeBytes;
      return recent;
    }
    const text = this.latin1(sizeBytes);
    recentStrings[slot] = text;
    return text;
  }

  #requireBytes(sizeBytes: number): void {
    if (sizeBytes > this.remainingBytes) throw this.#malformedError('unexpected end of input');
  }

  #malformedError(problem: string): MalformedBytes {
    return new MalformedBytes(`${problem} at byte ${this.#offset} of ${this.#bytes.length}`);
  }
}
