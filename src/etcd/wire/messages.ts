import type { Type } from 'protobufjs';
import { type ByteString, toBuffer } from '../../common/codec/byte-string.ts';

/* The requests as protobufjs decodes them. An absent field has its default value. */

export type Int64 = { readonly low: number; readonly high: number };
/** An absent `bytes` field is an empty array. */
export type Bytes = Buffer | readonly [];

export type KeySelector = { readonly key: Bytes; readonly range_end: Bytes };

export type RangeRequest = KeySelector & {
  readonly limit: Int64;
  readonly revision: Int64;
  readonly sort_order: number;
  readonly sort_target: number;
  readonly serializable: boolean;
  readonly keys_only: boolean;
  readonly count_only: boolean;
  readonly min_mod_revision: Int64;
  readonly max_mod_revision: Int64;
  readonly min_create_revision: Int64;
  readonly max_create_revision: Int64;
};

export type PutRequest = {
  readonly key: Bytes;
  readonly value: Bytes;
  readonly lease: Int64;
  readonly prev_kv: boolean;
  readonly ignore_value: boolean;
  readonly ignore_lease: boolean;
};

export type DeleteRangeRequest = KeySelector & { readonly prev_kv: boolean };

export type Compare = KeySelector & {
  readonly result: number;
  readonly target: number;
  readonly version: Int64;
  readonly create_revision: Int64;
  readonly mod_revision: Int64;
  readonly value: Bytes;
  readonly lease: Int64;
};

export type RequestOp = {
  readonly request_range?: RangeRequest | null;
  readonly request_put?: PutRequest | null;
  readonly request_delete_range?: DeleteRangeRequest | null;
  readonly request_txn?: TxnRequest | null;
};

export type TxnRequest = {
  readonly compare: readonly Compare[];
  readonly success: readonly RequestOp[];
  readonly failure: readonly RequestOp[];
};

export type WatchCreateRequest = KeySelector & {
  readonly start_revision: Int64;
  readonly progress_notify: boolean;
  readonly filters: readonly number[];
  readonly prev_kv: boolean;
  readonly watch_id: Int64;
  readonly fragment: boolean;
};

export type WatchRequest = {
  readonly create_request: WatchCreateRequest | null;
  readonly cancel_request: { readonly watch_id: Int64 } | null;
  readonly progress_request: object | null;
};

/** Converts a revision, limit or TTL. Values beyond 2^53 are clamped, which keeps their order. */
export const toNumber = ({ low, high }: Int64): number =>
  Math.max(
    Number.MIN_SAFE_INTEGER,
    Math.min(Number.MAX_SAFE_INTEGER, high * 2 ** 32 + (low >>> 0)),
  );

export const readBytes = (bytes: Bytes): ByteString =>
  (bytes.length === 0 ? '' : (bytes as Buffer).toString('latin1')) as ByteString;

/** Converts an ID to 8 big-endian bytes, the form in which IDs are stored and compared. */
export function readId({ low, high }: Int64): ByteString {
  const bytes = Buffer.allocUnsafe(8);
  bytes.writeInt32BE(high | 0, 0);
  bytes.writeInt32BE(low | 0, 4);
  return readBytes(bytes);
}

export function writeId(id: ByteString): Int64 {
  const bytes = toBuffer(id);
  return { high: bytes.readInt32BE(0), low: bytes.readInt32BE(4) };
}

/**
 * An encoded message in chunks. Concatenating encoded messages merges their fields, so a large
 * response can be encoded a few keys at a time.
 */
export type Encoded = readonly Uint8Array[];

export const encode = (type: Type, message: object): Uint8Array => type.encode(message).finish();

export function encodedBytes(chunks: Encoded): number {
  let bytes = 0;
  for (const { length } of chunks) bytes += length;
  return bytes;
}

/** Encodes a message as the field `fieldNumber`, which must be below 16, of an enclosing one. */
export function embed(fieldNumber: number, message: Encoded): Encoded {
  const prefix = [(fieldNumber << 3) | 2];
  let length = encodedBytes(message);
  for (; length > 127; length >>>= 7) prefix.push((length & 127) | 128);
  prefix.push(length);
  return [Buffer.from(prefix), ...message];
}
