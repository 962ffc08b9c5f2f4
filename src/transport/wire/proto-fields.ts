import { ByteReader } from '../../common/codec/byte-reader.ts';
import { ByteWriter } from '../../common/codec/byte-writer.ts';

/*
 * Low-level protobuf field encoding for messages sent thousands of times per second. It uses the
 * standard wire format and is several times faster than the generic codec.
 */

/**
 * Protobuf wire types: varint (`count`), 64-bit (`float`), length-delimited (`bytes`) and 32-bit
 * (`short`).
 */
const wireTypes = { count: 0, float: 1, bytes: 2, short: 5 } as const;
type WireType = keyof typeof wireTypes;
export const makeTag = (field: number, wireType: WireType): number =>
  8 * field + wireTypes[wireType];

/** Writes protobuf fields, omitting default values (0, false and undefined). */
export class FieldWriter {
  readonly #byteWriter = new ByteWriter();

  count(field: number, value: number): void {
    if (value !== 0) this.explicitCount(field, value);
  }

  /** Like `count`, but also writes 0. */
  explicitCount(field: number, value: number): void {
    this.#byteWriter.count(makeTag(field, 'count'));
    this.#byteWriter.count(value);
  }

  flag(field: number, value: boolean): void {
    this.count(field, value ? 1 : 0);
  }

  float(field: number, value: number): void {
    if (value !== 0) this.explicitFloat(field, value);
  }

  explicitFloat(field: number, value: number): void {
    this.#byteWriter.count(makeTag(field, 'float'));
    this.#byteWriter.float(value);
  }

  text(field: number, value: string | undefined): void {
    if (value === undefined) return;
    this.#byteWriter.count(makeTag(field, 'bytes'));
    this.#byteWriter.utf8(value);
  }

  /** Writes a `bytes` field from a Latin-1 string. */
  latin1(field: number, value: string | undefined): void {
    if (value === undefined) return;
    this.#byteWriter.count(makeTag(field, 'bytes'));
    this.#byteWriter.count(value.length);
    this.#byteWriter.latin1(value);
  }

  /** Writes a nested message with two integer fields. */
  counts(field: number, first: number, second: number): void {
    this.#byteWriter.count(makeTag(field, 'bytes'));
    this.#byteWriter.count(varintFieldBytes(first) + varintFieldBytes(second));
    this.count(1, first);
    this.count(2, second);
  }

  /** Writes a nested message with one double field per value. */
  floats(field: number, values: readonly number[]): void {
    this.#byteWriter.count(makeTag(field, 'bytes'));
    this.#byteWriter.count(9 * values.filter(value => value !== 0).length);
    for (const [index, value] of values.entries()) this.float(index + 1, value);
  }

  /** Returns the bytes written and resets the writer. */
  take(): Buffer {
    return this.#byteWriter.take();
  }
}

/** Returns the encoded size of a varint field, including its one-byte tag. */
function varintFieldBytes(value: number): number {
  if (value === 0) return 0;
  let sizeBytes = 2;
  for (let remainingValue = value; remainingValue >= 0x80; remainingValue /= 0x80) sizeBytes += 1;
  return sizeBytes;
}

/** Maps each known protobuf tag to the function that reads its field. */
export type FieldReaders<Message> = Readonly<
  Record<number, (value: ByteReader, message: Message) => void>
>;

/** Decodes the next `sizeBytes` bytes into `message`, skipping unknown fields. */
export function readFields<Message>(
  reader: ByteReader,
  sizeBytes: number,
  readers: FieldReaders<Message>,
  message: Message,
): Message {
  const bytesAfterMessage = reader.remainingBytes - sizeBytes;
  while (reader.remainingBytes > bytesAfterMessage) {
    const tag = reader.count();
    const readField = readers[tag];
    if (readField === undefined) skipField(reader, tag);
    else readField(reader, message);
  }
  return message;
}

/** Returns the parts of a valid message that remain without the fields that `readers` has. */
export function omitFields<Message>(
  bytes: Uint8Array,
  readers: FieldReaders<Message>,
): Uint8Array[] {
  const parts: Uint8Array[] = [];
  for (const reader = new ByteReader(bytes); !reader.isAtEnd;) {
    const start = bytes.length - reader.remainingBytes;
    const tag = reader.count();
    skipField(reader, tag);
    if (!(tag in readers)) parts.push(bytes.subarray(start, bytes.length - reader.remainingBytes));
  }
  return parts;
}

function skipField(reader: ByteReader, tag: number): void {
  const wireType = tag % 8;
  if (wireType === wireTypes.float) reader.raw(8);
  else if (wireType === wireTypes.short) reader.raw(4);
  else if (wireType === wireTypes.bytes) reader.raw(reader.count());
  // Skip a varint of any length.
  else while (reader.byte() >= 0x80);
}
