import type { ByteString } from '../../common/codec/byte-string.ts';
import type { ValuesOf } from '../../common/codec/codec.ts';
import { byteString, count, fields, optional, text } from '../../common/codec/codecs.ts';
import { remainingTtlCodec } from '../leases/lease-table.ts';
import type { KeyRecord } from './record.ts';

export const keyMaxBytes = 1024;
/**
 * Maximum UTF-8 size of a content type, lock name or holder name: 256 characters of up to three
 * bytes each.
 */
export const nameMaxBytes = 768;

export const keyCodec = byteString({ min: 1, max: keyMaxBytes });
/** A range bound. The exclusive end of a single-key range is one byte longer than the key. */
export const rangeBoundCodec = byteString({ max: keyMaxBytes + 1 });
/** A content type, lock name or holder name. */
export const nameCodec = text({ min: 1, max: nameMaxBytes });
export const contentTypeCodec = nameCodec;
export const revisionCodec = count();

/** A key and its metadata, as returned by reads, writes and watches. */
const itemFields = {
  key: byteString(),
  /** Omitted for keys-only requests. */
  value: optional(byteString()),
  type: contentTypeCodec,
  version: count(),
  createRevision: revisionCodec,
  modRevision: revisionCodec,
  /** Size of the value in bytes. */
  bytes: count(),
  lease: optional(count()),
  /** Remaining TTL of the key's lease, if known. */
  ttlMs: optional(remainingTtlCodec),
  /** The fencing token, if the key represents a lock. */
  token: optional(count()),
};
export type Item = ValuesOf<typeof itemFields>;
export const itemCodec = fields(itemFields);

export function toItem(
  key: ByteString,
  record: KeyRecord,
  { withValue, ttlMs }: { readonly withValue: boolean; readonly ttlMs?: number | undefined },
): Item {
  const { value, type, version, createRevision, modRevision, lease, token } = record;
  return {
    key,
    value: withValue ? value : undefined,
    type,
    version,
    createRevision,
    modRevision,
    bytes: value.length,
    lease: lease === 0 ? undefined : lease,
    ttlMs,
    token: token === 0 ? undefined : token,
  };
}

const commonContentTypes = new Map(
  [
    'application/json',
    'application/octet-stream',
    'text/plain',
    'text/plain; charset=utf-8',
    'text/plain;charset=UTF-8',
  ].map(type => [type, type]),
);

/** Interns common content types, so that keys share one string in memory. */
export const internContentType = (type: string): string => commonContentTypes.get(type) ?? type;
