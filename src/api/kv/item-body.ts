import { type ByteString, toBuffer } from '../../common/codec/byte-string.ts';
import type { Item } from '../../machines/kv/item.ts';

/** Builds the JSON body of a key-value item. Bytes that are not valid UTF-8 are sent as base64. */
export const toItemBody = (item: Item) =>
  // A literal that starts with a spread is slower.
  Object.assign(
    toKeyField(item.key) as object,
    item.value === undefined ? {} : (toValueField(item.value) as object),
    {
      type: item.type,
      ...toVersionFields(item),
      ...(item.lease === undefined ? {} : { lease: item.lease }),
      ...(item.ttlMs === undefined ? {} : { ttl_ms: item.ttlMs }),
    },
  );

export const toVersionFields = ({ version, createRevision, modRevision }: Item) => ({
  version,
  create_revision: createRevision,
  mod_revision: modRevision,
});

export const toKeyField = (key: ByteString) => toTextOrBase64('key', key);
export const toValueField = (value: ByteString) => toTextOrBase64('value', value);

function toTextOrBase64(name: string, value: ByteString): Readonly<Record<string, string>> {
  if (Buffer.byteLength(value) === value.length) return { [name]: value };
  const bytes = toBuffer(value);
  const text = bytes.toString('utf8');
  return Buffer.from(text, 'utf8').equals(bytes)
    ? { [name]: text }
    : { [`${name}_base64`]: bytes.toString('base64') };
}
