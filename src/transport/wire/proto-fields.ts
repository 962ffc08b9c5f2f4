import type { ByteReader } from '../../common/codec/byte-reader.ts';
import { ByteWriter } from '../../common/codec/byte-writer.ts';

/*
 * Fields of protobuf messages, by hand, for what is told many thousand times a second: a codec that
 * takes objects of any shape costs several times as much. The bytes are those of every other one.
 */

/** How the value of a field is written; it stands in the tag, behind the field's number. */
const kinds = { count: 0, float: 1, bytes: 2, short: 5 } as const;
type Kind = keyof typeof kinds;
export const tagOf = (field: number, kind: Kind): number => 8 * field + kinds[kind];

/** What is 0, false or undefined is left out: for readers that is the same. */
export class FieldWriter {
  readonly #bytes = new ByteWriter();

  count(field: number, value: number): void {
    if (value === 0) return;
    this.#bytes.count(tagOf(field, 'count'));
    this.#bytes.count(value);
  }

  flag(field: number, value: boolean): void {
    this.count(field, value ? 1 : 0);
  }

  float(field: number, value: number): void {
    if (value === 0) return;
    this.#bytes.count(tagOf(field, 'float'));
    this.#bytes.float(value);
  }

  text(field: number, value: string | undefined): void {
    if (value === undefined) return;
    this.#bytes.count(tagOf(field, 'bytes'));
    this.#bytes.utf8(value);
  }

  /** Bytes that are kept as a text of characters below 256. */
  latin1(field: number, value: string | undefined): void {
    if (value === undefined) return;
    this.#bytes.count(tagOf(field, 'bytes'));
    this.#bytes.count(value.length);
    this.#bytes.latin1(value);
  }

  /** A message whose fields are these whole numbers. */
  counts(field: number, first: number, second: number): void {
    this.#bytes.count(tagOf(field, 'bytes'));
    this.#bytes.count(sizeOfCount(first) + sizeOfCount(second));
    this.count(1, first);
    this.count(2, second);
  }

  /** A message whose fields are these numbers. */
  floats(field: number, values: readonly number[]): void {
    this.#bytes.count(tagOf(field, 'bytes'));
    this.#bytes.count(9 * values.filter(value => value !== 0).length);
    for (const [place, value] of values.entries()) this.float(place + 1, value);
  }

  /** What was written; the writer begins anew. */
  take(): Buffer {
    return this.#bytes.take();
  }
}

/** With its tag of one byte. */
function sizeOfCount(value: number): number {
  if (value === 0) return 0;
  let sizeBytes = 2;
  for (let rest = value; rest >= 0x80; rest /= 0x80) sizeBytes += 1;
  return sizeBytes;
}

/** By the tags that are known, what becomes of each. */
export type FieldReaders<Message> = Readonly<
  Record<number, (value: ByteReader, message: Message) => void>
>;

/** Reads all fields of the next bytes into the message; those of later versions are passed over. */
export function readFields<Message>(
  reader: ByteReader,
  sizeBytes: number,
  readers: FieldReaders<Message>,
  message: Message,
): Message {
  const restBytes = reader.remainingBytes - sizeBytes;
  while (reader.remainingBytes > restBytes) {
    const tag = reader.count();
    const read = readers[tag];
    if (read === undefined) passOver(reader, tag);
    else read(reader, message);
  }
  return message;
}

function passOver(reader: ByteReader, tag: number): void {
  const kind = tag % 8;
  if (kind === kinds.float) reader.raw(8);
  else if (kind === kinds.short) reader.raw(4);
  else if (kind === kinds.bytes) reader.raw(reader.count());
  // A number of any size.
  else while (reader.byte() >= 0x80);
}
