const initialCapacityBytes = 256;
const emptyPrefix = new Uint8Array();
/** A reused writer releases its buffer if it has grown beyond this size. */
const retainedBufferMaxBytes = 1024 * 1024;
/** Room for the fields after a large value, which would otherwise double the buffer and copy it. */
const headroomBytes = 4096;
/** Up to this length, a loop copies a string faster than `Buffer.write` does. */
const loopCopyMaxLength = 24;

/** A value cannot be encoded because it violates the codec's constraints. */
export class EncodeError extends RangeError {
  override readonly name = 'EncodeError';
}

/** A growable buffer for binary encoding. */
export class ByteWriter {
  #bytes: Buffer;
  #length = 0;

  constructor(sizeBytes = initialCapacityBytes) {
    this.#bytes = Buffer.allocUnsafe(sizeBytes);
  }

  get length(): number {
    return this.#length;
  }

  /** Returns a view of the written bytes. It is valid until the writer is reused. */
  finish(): Buffer {
    return this.#bytes.subarray(0, this.#length);
  }

  /** Returns the written bytes, which later writes do not change, and resets the writer. */
  take(): Buffer {
    const { length: capacityBytes } = this.#bytes;
    if (capacityBytes <= retainedBufferMaxBytes || capacityBytes > this.#length + headroomBytes)
      return this.takeWithPrefix(emptyPrefix);
    const bytes = this.finish();
    this.#length = 0;
    this.#bytes = Buffer.allocUnsafe(initialCapacityBytes);
    return bytes;
  }

  /** Like `take`, but prepends `prefix`. */
  takeWithPrefix(prefix: Uint8Array): Buffer {
    const copy = Buffer.allocUnsafe(prefix.length + this.#length);
    if (prefix.length > 0) copy.set(prefix);
    this.#bytes.copy(copy, prefix.length, 0, this.#length);
    this.#length = 0;
    if (this.#bytes.length > retainedBufferMaxBytes)
      this.#bytes = Buffer.allocUnsafe(initialCapacityBytes);
    return copy;
  }

  /** Resets the writer and reuses its buffer, which invalidates the result of `finish`. */
  clear(): void {
    this.#length = 0;
  }

  byte(value: number): void {
    this.#reserve(1);
    this.#bytes[this.#length] = value;
    this.#length += 1;
  }

  /** Writes a non-negative integer as a varint (LEB128). */
  count(value: number): void {
    // Other numbers would not survive a round trip.
    if (!(value >= 0 && Number.isSafeInteger(value)))
      throw new EncodeError(`cannot encode ${value}: expected a non-negative safe integer`);
    this.#reserve(8);
    let remainingValue = value;
    while (remainingValue >= 0x80) {
      this.#bytes[this.#length] = (remainingValue & 0x7f) | 0x80;
      this.#length += 1;
      remainingValue = Math.floor(remainingValue / 0x80);
    }
    this.#bytes[this.#length] = remainingValue;
    this.#length += 1;
  }

  float(value: number): void {
    this.#reserve(8);
    this.#bytes.writeDoubleLE(value, this.#length);
    this.#length += 8;
  }

  /** Writes bytes without a length prefix. */
  raw(bytes: Uint8Array): void {
    this.#reserve(bytes.length);
    this.#bytes.set(bytes, this.#length);
    this.#length += bytes.length;
  }

  /** Writes one byte per character, without a length prefix. */
  latin1(text: string): void {
    const { length } = text;
    this.#reserve(length);
    if (length > loopCopyMaxLength) this.#bytes.write(text, this.#length, 'latin1');
    else {
      for (let index = 0; index < length; index += 1) {
        this.#bytes[this.#length + index] = text.charCodeAt(index);
      }
    }
    this.#length += length;
  }

  /** Writes a length-prefixed UTF-8 string of at most `maxBytes`. */
  utf8(text: string, maxBytes = Number.MAX_SAFE_INTEGER): void {
    const isShortAscii = text.length <= loopCopyMaxLength && isAscii(text);
    const sizeBytes = isShortAscii ? text.length : Buffer.byteLength(text);
    if (sizeBytes > maxBytes)
      throw new EncodeError(
        `cannot encode a string of ${sizeBytes} bytes: the limit is ${maxBytes}`,
      );
    this.count(sizeBytes);
    if (isShortAscii) {
      this.latin1(text);
      return;
    }
    this.#reserve(sizeBytes);
    this.#bytes.write(text, this.#length, 'utf8');
    this.#length += sizeBytes;
  }

  #reserve(sizeBytes: number): void {
    const requiredBytes = this.#length + sizeBytes;
    if (requiredBytes <= this.#bytes.length) return;
    const wantedBytes = requiredBytes + (sizeBytes > headroomBytes ? headroomBytes : 0);
    const largerBuffer = Buffer.allocUnsafe(Math.max(wantedBytes, 2 * this.#bytes.length));
    this.#bytes.copy(largerBuffer, 0, 0, this.#length);
    this.#bytes = largerBuffer;
  }
}

function isAscii(text: string): boolean {
  for (let index = 0; index < text.length; index += 1) {
    if (text.charCodeAt(index) >= 0x80) return false;
  }
  return true;
}
