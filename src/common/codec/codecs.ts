import { type ByteReader, MalformedBytes } from './byte-reader.ts';
import type { ByteString } from './byte-string.ts';
import { demand, demandFit, type FieldShapes, type Shape, type ValuesOf } from './codec.ts';
import { bytesOfUuid, readUuid } from './uuid.ts';

/** Codec for an unsigned integer from `min` to `max` (by default 0 to 2^53 - 1). */
export const count = ({ min = 0, max = Number.MAX_SAFE_INTEGER } = {}): Shape<number> => ({
  layout: { type: 'integer', min, max },
  write: (writer, value) => {
    demandFit(value >= min && value <= max, 'integer out of range');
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
export const integer: Shape<number> = {
  layout: { type: 'integer', min: Number.MIN_SAFE_INTEGER, max: Number.MAX_SAFE_INTEGER },
  write: (writer, value) => {
    writer.byte(value < 0 ? 1 : 0);
    writer.count(Math.abs(value));
  },
  read: reader => {
    const sign = reader.byte();
    const size = reader.count();
    demand(sign === 0 || (sign === 1 && size > 0), 'invalid sign byte');
    return sign === 1 ? -size : size;
  },
};

/** Codec for a finite double. */
export const float: Shape<number> = {
  layout: { type: 'float' },
  write: (writer, value) => {
    demandFit(Number.isFinite(value), 'non-finite number');
    writer.float(value);
  },
  read: reader => {
    const value = reader.float();
    demand(Number.isFinite(value), 'non-finite number');
    return value;
  },
};

export const flag: Shape<boolean> = {
  layout: { type: 'boolean' },
  write: (writer, value) => writer.byte(value ? 1 : 0),
  read: reader => {
    const value = reader.byte();
    demand(value <= 1, 'boolean byte is neither 0 nor 1');
    return value === 1;
  },
};

/** Codec for a string of at least `min` characters and at most `max` bytes of UTF-8. */
export const text = ({ min = 0, max }: { min?: number; max: number }): Shape<string> => ({
  layout: { type: 'string', min, max },
  write: (writer, value) => {
    demandFit(value.length >= min, 'string too short');
    writer.utf8(value, max);
  },
  read: reader => {
    const value = reader.utf8(max);
    demand(value.length >= min, 'string too short');
    return value;
  },
});

/** Codec for a user-supplied ID. A lowercase UUID is packed into 17 bytes. */
export const identifier = ({ max }: { readonly max: number }): Shape<string> => {
  const any = text({ min: 1, max });
  return {
    layout: { type: 'string', min: 1, max },
    write: (writer, value) => {
      const uuid = bytesOfUuid(value);
      writer.byte(uuid === undefined ? 0 : 1);
      if (uuid === undefined) any.write(writer, value);
      else writer.raw(uuid);
    },
    read: reader => {
      if (flag.read(reader)) return readUuid(reader);
      const value = any.read(reader);
      demand(
        bytesOfUuid(value) === undefined,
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
export const byteString = ({ min = 0, max = Number.MAX_SAFE_INTEGER } = {}): Shape<ByteString> => ({
  layout: { type: 'byteString', min, max },
  write: (writer, value) => {
    const sizeBytes = value.length;
    demandFit(sizeBytes >= min && sizeBytes <= max, 'byte length out of range');
    writer.count(sizeBytes);
    writer.latin1(value);
  },
  read: reader => reader.latin1(readSize(reader, min, max)) as ByteString,
});

/** Codec for opaque bytes. Decoding returns a view of the input, not a copy. */
export const bytes = ({ max = Number.MAX_SAFE_INTEGER } = {}): Shape<Uint8Array> => ({
  layout: { type: 'bytes', min: 0, max },
  write: (writer, value) => {
    demandFit(value.length <= max, 'byte length out of range');
    writer.count(value.length);
    writer.raw(value);
  },
  read: reader => reader.raw(readSize(reader, 0, max)),
});

/** Codec for a string enum. A value is stored as its index, so the order must never change. */
export const word = <Word extends string>(...words: readonly Word[]): Shape<Word> => ({
  layout: { type: 'enum', values: words },
  write: (writer, value) => {
    const place = words.indexOf(value);
    demandFit(place >= 0, 'unknown enum value');
    writer.byte(place);
  },
  read: reader => {
    const value = words[reader.byte()];
    if (value === undefined) throw new MalformedBytes('unknown enum value');
    return value;
  },
});

/** Codec for a value that may be undefined. */
export const optional = <Value>(shape: Shape<Value>): Shape<Value | undefined> => ({
  layout: { type: 'optional', inner: shape },
  write: (writer, value) => {
    writer.byte(value === undefined ? 0 : 1);
    if (value !== undefined) shape.write(writer, value);
  },
  read: reader => (flag.read(reader) ? shape.read(reader) : undefined),
});

/** Codec for a length-prefixed array of at most `max` elements. */
export const list = <Value>(
  shape: Shape<Value>,
  { max = Number.MAX_SAFE_INTEGER } = {},
): Shape<readonly Value[]> => ({
  layout: { type: 'list', element: shape, max },
  write: (writer, values) => {
    demandFit(values.length <= max, 'list too long');
    writer.count(values.length);
    for (const value of values) shape.write(writer, value);
  },
  read: reader => {
    const length = reader.count();
    // Each element takes at least one byte, so a forged length cannot force a large allocation.
    if (length > max || length > reader.remainingBytes) {
      throw new MalformedBytes(`list length ${length} exceeds the limit or the remaining input`);
    }
    const values = new Array<Value>(length);
    for (let place = 0; place < length; place += 1) values[place] = shape.read(reader);
    return values;
  },
});

/**
 * Codec for an object. Fields are encoded in declaration order.
 *
 * Each codec is compiled to its own functions, as in protobuf.js and Zod, because V8 cannot
 * optimise a shared, megamorphic loop. Only the quoted field names enter the generated source.
 */
export function fields<Fields extends FieldShapes>(shapes: Fields): Shape<ValuesOf<Fields>> {
  const names = Object.keys(shapes).map(name => JSON.stringify(name));
  const parameters = names.map((_, place) => `shape${place}`);
  const writes = names.map((name, place) => `shape${place}.write(writer, value[${name}]);`);
  const reads = names.map((name, place) => `${name}: shape${place}.read(reader),`);
  const source = `return {
    write: (writer, value) => { ${writes.join(' ')} },
    read: reader => ({ ${reads.join(' ')} }),
  };`;
  const { write, read } = new Function(...parameters, source)(...Object.values(shapes));
  return { layout: { type: 'object', fields: shapes }, write, read };
}

/** Adds a validity check to a codec, for both encoding and decoding. */
export const refined = <Value>(
  shape: Shape<Value>,
  isFit: (value: Value) => boolean,
  what: string,
): Shape<Value> => ({
  layout: { type: 'refined', inner: shape, isValid: isFit, violation: what },
  write: (writer, value) => {
    demandFit(isFit(value), what);
    shape.write(writer, value);
  },
  read: reader => {
    const value = shape.read(reader);
    demand(isFit(value), what);
    return value;
  },
});

/** A variant of a tagged union. `code` is stored before the value and must never change. */
export type Variant = { readonly code: number; readonly shape: Shape<unknown> };

/** The input has an unknown variant code, probably written by a newer version. */
export class UnknownKind extends MalformedBytes {
  override readonly name = 'UnknownVariant';
}

/** Codec for a union of objects, discriminated by the field `tag`. */
export function oneOf<Value extends object>(
  tag: keyof Value & string,
  variants: Readonly<Record<string, Variant>>,
): Shape<Value> {
  const byName = new Map(Object.entries(variants));
  const byCode = new Map<number, { readonly name: string; readonly shape: Shape<unknown> }>();
  for (const [name, { code, shape }] of byName) {
    if (byCode.has(code)) throw new Error(`two ${tag} variants share the code ${code}`);
    byCode.set(code, { name, shape });
  }
  return {
    layout: { type: 'union', tag, variants: byName },
    write: (writer, value) => {
      const variant = byName.get(String(value[tag]));
      if (variant === undefined) throw new RangeError(`unknown ${tag} "${value[tag]}"`);
      writer.count(variant.code);
      variant.shape.write(writer, value);
    },
    read: reader => {
      const code = reader.count();
      const variant = byCode.get(code);
      if (variant === undefined) throw new UnknownKind(`unknown ${tag} code ${code}`);
      const value = variant.shape.read(reader) as Record<string, unknown>;
      value[tag] = variant.name;
      return value as Value;
    },
  };
}
