import type { Steps } from '../steps.ts';
import { ByteReader, MalformedBytes } from './byte-reader.ts';
import { ByteWriter, EncodeError } from './byte-writer.ts';
import type { Layout } from './layout.ts';

/**
 * Encodes and decodes values of one type.
 *
 * Every server decodes every log entry, so `read` must be deterministic for any input. Each value
 * has exactly one encoding; `read` rejects all others and any value out of bounds, so callers need
 * not validate again. `write` rejects whatever `read` would, because an undecodable entry would
 * permanently stop every server.
 */
export type Codec<Value> = {
  readonly layout?: Layout;
  /** Throws an EncodeError for an invalid value. */
  write(writer: ByteWriter, value: Value): void;
  /** Throws MalformedBytes. */
  read(reader: ByteReader): Value;
  /** For `createCopier`. Only needed if `read` does not return exactly the fields of `layout`. */
  copy?(value: Value): Value;
  /** Like `read`, but yields between `pausable` parts. Absent if the value has none. */
  readonly readInSteps?: ((reader: ByteReader) => Steps<Value>) | undefined;
};

/** The type of the values that a codec encodes. */
export type ValueOf<S> = S extends Codec<infer Value> ? Value : never;

export type FieldCodecs = Readonly<Record<string, Codec<unknown>>>;
/** The object type that a record of field codecs describes. */
export type ValuesOf<Fields> = { readonly [Name in keyof Fields]: ValueOf<Fields[Name]> };

/** Reused between calls, so that its buffer does not have to grow for every value. */
let spareWriter: ByteWriter | undefined;

export function encode<Value>(codec: Codec<Value>, value: Value): Buffer {
  const writer = spareWriter ?? new ByteWriter();
  // A nested call gets its own writer, and a partly filled writer is discarded after a throw.
  spareWriter = undefined;
  codec.write(writer, value);
  const bytes = writer.take();
  spareWriter = writer;
  return bytes;
}

/** Decodes a value that spans all of `bytes`. Throws MalformedBytes. */
export function decode<Value>(codec: Codec<Value>, bytes: Uint8Array): Value {
  const reader = new ByteReader(bytes);
  const value = codec.read(reader);
  reader.end();
  return value;
}

/** A smaller input is decoded in a few milliseconds, and faster without steps. */
const singleStepMaxBytes = 128 * 1024;

/** Like `decode`, for input that can be large. */
export function* decodeInSteps<Value>(codec: Codec<Value>, bytes: Uint8Array): Steps<Value> {
  if (bytes.length <= singleStepMaxBytes) return decode(codec, bytes);
  const reader = new ByteReader(bytes);
  const value = yield* readPart(codec, reader);
  reader.end();
  return value;
}

export function* readPart<Value>(codec: Codec<Value>, reader: ByteReader): Steps<Value> {
  return codec.readInSteps === undefined ? codec.read(reader) : yield* codec.readInSteps(reader);
}

/** Throws an EncodeError unless the value to encode is valid. */
export function requireEncodable(isValid: boolean, problem: string): void {
  if (!isValid) throw new EncodeError(`cannot encode the value: ${problem}`);
}

/** Throws MalformedBytes unless the decoded value is valid. */
export function requireWellFormed(isValid: boolean, problem: string): void {
  if (!isValid) throw new MalformedBytes(problem);
}
