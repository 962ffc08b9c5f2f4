import type { Steps } from '../steps.ts';
import { type ByteReader, MalformedBytes } from './byte-reader.ts';
import type { ByteString } from './byte-string.ts';
import {
  type Codec,
  type FieldCodecs,
  readPart,
  requireEncodable,
  requireWellFormed,
  type ValuesOf,
} from './codec.ts';
import { parseUuid, readUuid } from './uuid.ts';

/** Codec for an unsigned integer from `min` to `max` (by default 0 to 2^53 - 1). */
export const count = ({ min = 0, max = Number.MAX_SAFE_INTEGER } = {}): Codec<number> => ({
  layout: { type: 'integer', min, max },
  write: (writer, value) => {
    requireEncodable(value >= min && value <= max, 'integer out of range');
    writer.count(value);
  },
  read: reader => {
    const value = reader.count();
    if (value < min || value > max)
      throw new MalformedBytes(`integer ${value} out of range (${min} to ${max})`);
    return value;
  },
});

/** Codec for a signed safe integer. */
export const integer: Codec<number> = {
  layout: { type: 'integer', min: Number.MIN_SAFE_INTEGER, max: Number.MAX_SAFE_INTEGER },
  write: (writer, value) => {
    writer.byte(value < 0 ? 1 : 0);
    writer.count(Math.abs(value));
  },
  read: reader => {
    const sign = reader.byte();
    const magnitude = reader.count();
    requireWellFormed(sign === 0 || (sign === 1 && magnitude > 0), 'invalid sign byte');
    return sign === 1 ? -magnitude : magnitude;
  },
};

/** Codec for a finite double. */
export const float: Codec<number> = {
  layout: { type: 'float' },
  write: (writer, value) => {
    requireEncodable(Number.isFinite(value), 'non-finite number');
    writer.float(value);
  },
  read: reader => {
    const value = reader.float();
    requireWellFormed(Number.isFinite(value), 'non-finite number');
    return value;
  },
};

export const flag: Codec<boolean> = {
  layout: { type: 'boolean' },
  write: (writer, value) => writer.byte(value ? 1 : 0),
  read: reader => {
    const value = reader.byte();
    requireWellFormed(value <= 1, 'boolean byte is neither 0 nor 1');
    return value === 1;
  },
};

/** Codec for a string of at least `min` characters and at most `max` bytes of UTF-8. */
export const text = ({ min = 0, max }: { min?: number; max: number }): Codec<string> => ({
  layout: { type: 'string', min, max },
  write: (writer, value) => {
    requireEncodable(value.length >= min, 'string too short');
    writer.utf8(value, max);
  },
  read: reader => {
    const value = reader.utf8(max);
    requireWellFormed(value.length >= min, 'string too short');
    return value;
  },
});

/** Codec for a user-supplied ID. A lowercase UUID is packed into 17 bytes. */
export const identifier = ({ max }: { readonly max: number }): Codec<string> => {
  const stringCodec = text({ min: 1, max });
  return {
    layout: { type: 'string', min: 1, max },
    write: (writer, value) => {
      const uuid = parseUuid(value);
      writer.byte(uuid === undefined ? 0 : 1);
      if (uuid === undefined) stringCodec.write(writer, value);
      else writer.raw(uuid);
    },
    read: reader => {
      if (flag.read(reader)) return readUuid(reader);
      const value = stringCodec.read(reader);
      requireWellFormed(
        parseUuid(value) === undefined,
        'non-canonical identifier: UUID encoded as a string',
      );
      return value;
    },
  };
};

function readSize(reader: ByteReader, minBytes: number, maxBytes: number): number {
  const sizeBytes = reader.count();
  if (sizeBytes >= minBytes && sizeBytes <= maxBytes) return sizeBytes;
  throw new MalformedBytes(`byte length ${sizeBytes} out of range (${minBytes} to ${maxBytes})`);
}

/** Codec for bytes that are compared or stored, decoded as a ByteString. */
export const byteString = ({ min = 0, max = Number.MAX_SAFE_INTEGER } = {}): Codec<ByteString> => ({
  layout: { type: 'byteString', min, max },
  write: (writer, value) => {
    const sizeBytes = value.length;
    requireEncodable(sizeBytes >= min && sizeBytes <= max, 'byte length out of range');
    writer.count(sizeBytes);
    writer.latin1(value);
  },
  read: reader => reader.latin1(readSize(reader, min, max)) as ByteString,
});

/** Codec for opaque bytes. Decoding returns a view of the input, not a copy. */
export const bytes = ({ max = Number.MAX_SAFE_INTEGER } = {}): Codec<Uint8Array> => ({
  layout: { type: 'bytes', min: 0, max },
  write: (writer, value) => {
    requireEncodable(value.length <= max, 'byte length out of range');
    writer.count(value.length);
    writer.raw(value);
  },
  read: reader => reader.raw(readSize(reader, 0, max)),
});

/** Codec for a string enum. A value is stored as its index, so the order must never change. */
export const enumeration = <Value extends string>(...values: readonly Value[]): Codec<Value> => ({
  layout: { type: 'enum', values },
  write: (writer, value) => {
    const index = values.indexOf(value);
    requireEncodable(index >= 0, 'unknown enum value');
    writer.byte(index);
  },
  read: reader => {
    const value = values[reader.byte()];
    if (value === undefined) throw new MalformedBytes('unknown enum value');
    return value;
  },
});

/** Codec for a value that may be undefined. */
export const optional = <Value>(codec: Codec<Value>): Codec<Value | undefined> => ({
  layout: { type: 'optional', inner: codec },
  write: (writer, value) => {
    writer.byte(value === undefined ? 0 : 1);
    if (value !== undefined) codec.write(writer, value);
  },
  read: reader => (flag.read(reader) ? codec.read(reader) : undefined),
});

/** A yield passes through every enclosing codec, which costs more than decoding a small part. */
const stepBytes = 4096;
const countStepsLeft = (reader: ByteReader): number =>
  Math.floor(reader.remainingBytes / stepBytes);

/** Marks a part of a large value, after which `decodeInSteps` may yield. */
export const pausable = <Value>(codec: Codec<Value>): Codec<Value> => ({
  ...codec,
  *readInSteps(reader) {
    const stepsLeft = countStepsLeft(reader);
    const value = codec.read(reader);
    if (countStepsLeft(reader) < stepsLeft) yield;
    return value;
  },
});

function readLength(reader: ByteReader, max: number): number {
  const length = reader.count();
  // Each element takes at least one byte, so a forged length cannot force a large allocation.
  if (length <= max && length <= reader.remainingBytes) return length;
  throw new MalformedBytes(`list length ${length} exceeds the limit or the remaining input`);
}

/** Codec for a length-prefixed array of at most `max` elements. */
export const list = <Value>(
  codec: Codec<Value>,
  { max = Number.MAX_SAFE_INTEGER } = {},
): Codec<readonly Value[]> => ({
  layout: { type: 'list', element: codec, max },
  write: (writer, values) => {
    requireEncodable(values.length <= max, 'list too long');
    writer.count(values.length);
    for (const value of values) codec.write(writer, value);
  },
  read: reader => {
    const length = readLength(reader, max);
    const values = new Array<Value>(length);
    for (let index = 0; index < length; index += 1) values[index] = codec.read(reader);
    return values;
  },
  readInSteps:
    codec.readInSteps &&
    function* (reader) {
      const values: Value[] = [];
      for (let count = readLength(reader, max); count > 0; count -= 1)
        values.push(yield* readPart(codec, reader));
      return values;
    },
});

/**
 * Codec for an object. Fields are encoded in declaration order.
 *
 * Each codec is compiled to its own functions, as in protobuf.js and Zod, because V8 cannot
 * optimise a shared, megamorphic loop. Only the quoted field names enter the generated source.
 */
export function fields<Fields extends FieldCodecs>(codecs: Fields): Codec<ValuesOf<Fields>> {
  const quotedFieldNames = Object.keys(codecs).map(name => JSON.stringify(name));
  const parameters = quotedFieldNames.map((_, index) => `shape${index}`);
  const writeStatements = quotedFieldNames.map(
    (name, index) => `shape${index}.write(writer, value[${name}]);`,
  );
  const readExpressions = quotedFieldNames.map(
    (name, index) => `${name}: shape${index}.read(reader),`,
  );
  const source = `return {
    write: (writer, value) => { ${writeStatements.join(' ')} },
    read: reader => ({ ${readExpressions.join(' ')} }),
  };`;
  const { write, read } = new Function(...parameters, source)(...Object.values(codecs));
  function* readInSteps(reader: ByteReader): Steps<ValuesOf<Fields>> {
    const value: Record<string, unknown> = {};
    for (const [name, codec] of Object.entries(codecs))
      value[name] = yield* readPart(codec, reader);
    return value as ValuesOf<Fields>;
  }
  const hasSteps = Object.values(codecs).some(codec => codec.readInSteps !== undefined);
  const layout = { type: 'object', fields: codecs } as const;
  return { layout, write, read, readInSteps: hasSteps ? readInSteps : undefined };
}

/** Adds a validity check to a codec, for both encoding and decoding. */
export const refined = <Value>(
  codec: Codec<Value>,
  isValid: (value: Value) => boolean,
  violation: string,
): Codec<Value> => ({
  layout: { type: 'refined', inner: codec, isValid, violation },
  write: (writer, value) => {
    requireEncodable(isValid(value), violation);
    codec.write(writer, value);
  },
  read: reader => {
    const value = codec.read(reader);
    requireWellFormed(isValid(value), violation);
    return value;
  },
  readInSteps:
    codec.readInSteps &&
    function* (reader) {
      const value = yield* readPart(codec, reader);
      requireWellFormed(isValid(value), violation);
      return value;
    },
});

/** A variant of a tagged union. Its numeric `code` is written to disk and must never change. */
export type Variant = { readonly code: number; readonly shape: Codec<unknown> };

/** The input has an unknown variant code, probably written by a newer version. */
export class UnknownVariant extends MalformedBytes {
  override readonly name = 'UnknownVariant';
}

/** Codec for a union of objects, discriminated by the field `tag`. */
export function oneOf<Value extends object>(
  tag: keyof Value & string,
  variants: Readonly<Record<string, Variant>>,
): Codec<Value> {
  const variantsByName = new Map(Object.entries(variants));
  const variantsByCode = new Map<
    number,
    { readonly name: string; readonly shape: Codec<unknown> }
  >();
  for (const [name, { code, shape: codec }] of variantsByName) {
    if (variantsByCode.has(code)) throw new Error(`two ${tag} variants share the code ${code}`);
    variantsByCode.set(code, { name, shape: codec });
  }
  const readVariant = (reader: ByteReader) => {
    const code = reader.count();
    const variant = variantsByCode.get(code);
    if (variant === undefined) throw new UnknownVariant(`unknown ${tag} code ${code}`);
    return variant;
  };
  function* readInSteps(reader: ByteReader): Steps<Value> {
    const { name, shape } = readVariant(reader);
    return Object.assign((yield* readPart(shape, reader)) as Value, { [tag]: name });
  }
  const hasSteps = Object.values(variants).some(({ shape }) => shape.readInSteps !== undefined);
  return {
    readInSteps: hasSteps ? readInSteps : undefined,
    layout: { type: 'union', tag, variants: variantsByName },
    write: (writer, value) => {
      const variant = variantsByName.get(String(value[tag]));
      if (variant === undefined) throw new RangeError(`unknown ${tag} "${value[tag]}"`);
      writer.count(variant.code);
      variant.shape.write(writer, value);
    },
    read: reader => {
      const variant = readVariant(reader);
      const value = variant.shape.read(reader) as Record<string, unknown>;
      value[tag] = variant.name;
      return value as Value;
    },
  };
}
