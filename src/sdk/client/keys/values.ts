import { type Check, expect, text } from '../arguments/checks.ts';
import { json } from '../arguments/json-checks.ts';
import { ValueFormatError } from '../errors.ts';
import type { ItemBody } from '../transport/transport.ts';

/** A string is stored as text, a Uint8Array as bytes, and anything else as JSON. */
export type Value = string | Uint8Array | number | boolean | null | object;

export type KeyItem<Type = Value> = {
  readonly key: string;
  /** Throws a ValueFormatError if the stored bytes are not valid in the format that is read. */
  readonly value: Type;
  /** The revision of the last change to this key. */
  readonly revision: number;
  /** The revision that created the key. */
  readonly createRevision: number;
  /** The number of writes since the key was created, starting at 1. */
  readonly version: number;
  readonly contentType: string;
  /** The ID of the lease that the key expires with. */
  readonly lease: number | undefined;
};

type EncodedValue = { readonly type: string } & Pick<ItemBody, 'value' | 'value_base64'>;

/** Converts between the values of a program and stored bytes. */
export type ValueFormat<Type> = {
  readonly check: Check;
  encode(value: Type): EncodedValue;
  /** Throws if the bytes are not valid in this format. */
  decode(stored: EncodedValue): Type;
};

const readBytes = ({ value, value_base64: base64 = '' }: EncodedValue): Buffer =>
  value === undefined ? Buffer.from(base64, 'base64') : Buffer.from(value);

export const textFormat: ValueFormat<string> = {
  check: text,
  encode: value => ({ value, type: 'text/plain' }),
  decode({ value }) {
    // A response has `value_base64` only for bytes that are not UTF-8.
    if (value === undefined) throw new Error('it is not UTF-8 text');
    return value;
  },
};

export const bytesFormat: ValueFormat<Uint8Array> = {
  check: expect('a Uint8Array or Buffer', value => value instanceof Uint8Array),
  encode({ buffer, byteOffset, length }) {
    const bytes = Buffer.from(buffer, byteOffset, length);
    return { value_base64: bytes.toString('base64'), type: 'application/octet-stream' };
  },
  decode: readBytes,
};

export const jsonFormat: ValueFormat<unknown> = {
  check: json,
  encode: value => ({ value: JSON.stringify(value), type: 'application/json' }),
  decode: stored => JSON.parse(textFormat.decode(stored)),
};

function chooseFormat(value: unknown): ValueFormat<unknown> {
  if (typeof value === 'string') return textFormat;
  return value instanceof Uint8Array ? bytesFormat : jsonFormat;
}

const jsonType = /^[^;]*[/+]json\s*(?:;|$)/i;

/** Writes by the type of the value, and reads by the stored content type. */
export const automaticFormat: ValueFormat<Value> = {
  check: (value, path) => chooseFormat(value).check(value, path),
  encode: value => chooseFormat(value).encode(value),
  decode(stored) {
    if (jsonType.test(stored.type)) return jsonFormat.decode(stored) as Value;
    return (/^text\//i.test(stored.type) ? textFormat : bytesFormat).decode(stored);
  },
};

/** Only the gRPC API can write a key that is not UTF-8. Its invalid bytes become U+FFFD. */
export const decodeKey = ({ key, key_base64: base64 = '' }: ItemBody): string =>
  key ?? Buffer.from(base64, 'base64').toString();

/** Builds an item, and adds the fields of `extra` to it. */
export function decodeItem<Type, Extra extends object = object>(
  body: ItemBody,
  format: ValueFormat<Type>,
  extra?: Extra,
): KeyItem<Type> & Extra {
  const key = decodeKey(body);
  const item = {
    ...(extra as Extra),
    key,
    value: undefined as Type,
    revision: body.mod_revision,
    createRevision: body.create_revision,
    version: body.version,
    contentType: body.type,
    lease: body.lease,
  };
  try {
    item.value = format.decode(body);
  } catch (cause) {
    // One malformed value must not end a watch or hide the other keys of a page.
    const message =
      `cannot decode the value of ${JSON.stringify(key)} (${body.type}, revision ` +
      `${item.revision}): ${(cause as Error).message}; read it with client.kv.bytes()`;
    Object.defineProperty(item, 'value', {
      get(): never {
        throw new ValueFormatError(message, { cause });
      },
    });
  }
  return item;
}
