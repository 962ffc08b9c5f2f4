import { type ByteReader, MalformedBytes } from './byte-reader.ts';
import type { ByteString } from './byte-string.ts';
import { demand, demandFit, type FieldShapes, type Shape, type ValuesOf } from './codec.ts';
import { bytesOfUuid, readUuid } from './uuid.ts';

/** A whole number from 0 to 2^53 - 1, or within narrower bounds. */
export const count = ({ min = 0, max = Number.MAX_SAFE_INTEGER } = {}): Shape<number> => ({
  layout: { type: 'integer', min, max },
  write: (writer, value) => {
    demandFit(value >= min && value <= max, 'a number beyond its bounds');
    writer.count(value);
  },
  read: reader => {
    const value = reader.count();
    if (value < min || value > max)
      throw new MalformedBytes(`a number beyond its bounds: ${value}`);
    return value;
  },
});

/** A whole number from -(2^53 - 1) to 2^53 - 1. */
export const integer: Shape<number> = {
  layout: { type: 'integer', min: Number.MIN_SAFE_INTEGER, max: Number.MAX_SAFE_INTEGER },
  write: (writer, value) => {
    writer.byte(value < 0 ? 1 : 0);
    writer.count(Math.abs(value));
  },
  read: reader => {
    const sign = reader.byte();
    const size = reader.count();
    demand(sign === 0 || (sign === 1 && size > 0), 'a number with an unknown sign');
    return sign === 1 ? -size : size;
  },
};

/** Any number but NaN and the infinite ones. */
export const float: Shape<number> = {
  layout: { type: 'float' },
  write: (writer, value) => {
    demandFit(Number.isFinite(value), 'a number that is none');
    writer.float(value);
  },
  read: reader => {
    const value = reader.float();
    demand(Number.isFinite(value), 'a number that is none');
    return value;
  },
};

export const flag: Shape<boolean> = {
  layout: { type: 'boolean' },
  write: (writer, value) => writer.byte(value ? 1 : 0),
  read: reader => {
    const value = reader.byte();
    demand(value <= 1, 'a flag that is neither true nor false');
    return value === 1;
  },
};

/** A text of so many bytes in UTF-8. */
export const text = ({ min = 0, max }: { min?: number; max: number }): Shape<string> => ({
  layout: { type: 'string', min, max },
  write: (writer, value) => {
    demandFit(value.length >= min, 'a text that is too short');
    writer.utf8(value, max);
  },
  read: reader => {
    const value = reader.utf8(max);
    demand(value.length >= min, 'a text that is too short');
    return value;
  },
});

/** A name that somebody has chosen: a UUID takes 17 bytes, any other text its own length. */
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
      demand(bytesOfUuid(value) === undefined, 'a UUID that is written as a text');
      return value;
    },
  };
};

function readSize(reader: ByteReader, minBytes: number, maxBytes: number): number {
  const sizeBytes = reader.count();
  if (sizeBytes >= minBytes && sizeBytes <= maxBytes) return sizeBytes;
  throw new MalformedBytes(`${sizeBytes} bytes, beyond their bounds`);
}

/** Bytes that are compared and kept: as a string of one character per byte. */
export const byteString = ({ min = 0, max = Number.MAX_SAFE_INTEGER } = {}): Shape<ByteString> => ({
  layout: { type: 'byteString', min, max },
  write: (writer, value) => {
    const sizeBytes = value.length;
    demandFit(sizeBytes >= min && sizeBytes <= max, 'a number of bytes beyond their bounds');
    writer.count(sizeBytes);
    writer.latin1(value);
  },
  read: reader => reader.latin1(readSize(reader, min, max)) as ByteString,
});

/** Bytes that are handed on; what is read is a view of what it was read from. */
export const bytes = ({ max = Number.MAX_SAFE_INTEGER } = {}): Shape<Uint8Array> => ({
  layout: { type: 'bytes', min: 0, max },
  write: (writer, value) => {
    demandFit(value.length <= max, 'a number of bytes beyond their bounds');
    writer.count(value.length);
    writer.raw(value);
  },
  read: reader => reader.raw(readSize(reader, 0, max)),
});

/** One of these words. */
export const word = <Word extends string>(...words: readonly Word[]): Shape<Word> => ({
  layout: { type: 'enum', values: words },
  write: (writer, value) => {
    const place = words.indexOf(value);
    demandFit(place >= 0, 'a word that is unknown');
    writer.byte(place);
  },
  read: reader => {
    const value = words[reader.byte()];
    if (value === undefined) throw new MalformedBytes('a word that is unknown');
    return value;
  },
});

/** A value, or undefined. */
export const optional = <Value>(shape: Shape<Value>): Shape<Value | undefined> => ({
  layout: { type: 'optional', inner: shape },
  write: (writer, value) => {
    writer.byte(value === undefined ? 0 : 1);
    if (value !== undefined) shape.write(writer, value);
  },
  read: reader => (flag.read(reader) ? shape.read(reader) : undefined),
});

/** Values one behind the other. */
export const list = <Value>(
  shape: Shape<Value>,
  { max = Number.MAX_SAFE_INTEGER } = {},
): Shape<readonly Value[]> => ({
  layout: { type: 'list', element: shape, max },
  write: (writer, values) => {
    demandFit(values.length <= max, 'a list that is too long');
    writer.count(values.length);
    for (const value of values) shape.write(writer, value);
  },
  read: reader => {
    const length = reader.count();
    // None is shorter than a byte: so a forged length cannot make anybody reserve much.
    if (length > max || length > reader.remainingBytes) {
      throw new MalformedBytes(`a list of ${length}`);
    }
    const values = new Array<Value>(length);
    for (let place = 0; place < length; place += 1) values[place] = shape.read(reader);
    return values;
  },
});

/**
 * An object of these fields, in this order.
 *
 * Each declaration is compiled to functions of its own, as protobuf.js and Zod do. One loop for all
 * of them meets every kind of object, so V8 looks each field up by name and inlines nothing. The
 * source holds nothing but the names of the declaration, quoted.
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

/** Values of the shape that are fit for more than their shape tells. */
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

/** A kind of value among others: its number stands in front of it, for ever. */
export type Variant = { readonly code: number; readonly shape: Shape<unknown> };

/** A kind that is not known here: what was written with it, a newer version has written. */
export class UnknownKind extends MalformedBytes {
  override readonly name = 'UnknownKind';
}

/** One of several kinds of object, told apart by the field `tag`. */
export function oneOf<Value extends object>(
  tag: keyof Value & string,
  variants: Readonly<Record<string, Variant>>,
): Shape<Value> {
  const byName = new Map(Object.entries(variants));
  const byCode = new Map<number, { readonly name: string; readonly shape: Shape<unknown> }>();
  for (const [name, { code, shape }] of byName) {
    if (byCode.has(code)) throw new Error(`two kinds of ${tag} have the number ${code}`);
    byCode.set(code, { name, shape });
  }
  return {
    layout: { type: 'union', tag, variants: byName },
    write: (writer, value) => {
      const variant = byName.get(String(value[tag]));
      if (variant === undefined) throw new RangeError(`there is no ${tag} "${value[tag]}"`);
      writer.count(variant.code);
      variant.shape.write(writer, value);
    },
    read: reader => {
      const code = reader.count();
      const variant = byCode.get(code);
      if (variant === undefined) throw new UnknownKind(`a ${tag} of the unknown kind ${code}`);
      const value = variant.shape.read(reader) as Record<string, unknown>;
      value[tag] = variant.name;
      return value as Value;
    },
  };
}
