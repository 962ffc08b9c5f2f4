import { ByteReader } from '../../../common/codec/byte-reader.ts';
import { decodeUtf8Bytes } from '../../../common/codec/byte-string.ts';
import { encode } from '../../../common/codec/codec.ts';
import type { Idempotency } from '../command.ts';
import { transactionResultCodec } from '../result.ts';
import type { TransactionResult } from '../transaction.ts';

/**
 * Scopes an idempotency key to its caller, so that different users can use the same key
 * independently.
 */
export const scopeIdempotency = (
  idempotency: Idempotency,
  owner: string | undefined,
): Idempotency =>
  owner === undefined
    ? idempotency
    : { key: `\0${owner}\0${idempotency.key}`, fingerprint: idempotency.fingerprint };

/**
 * Encodes a result, followed by its owner. The table stores only a non-cryptographic hash of the
 * key, so scoping alone would let a crafted collision replay another user's result.
 */
export function encodeOwnedResult(result: TransactionResult, owner: string | undefined): Buffer {
  const encodedResult = encode(transactionResultCodec, result);
  return owner === undefined ? encodedResult : Buffer.concat([encodedResult, Buffer.from(owner)]);
}

/**
 * Decodes a stored transaction result. Returns undefined if it was stored for a different caller
 * than `owner`.
 */
export function decodeOwnedResult(
  bytes: Uint8Array,
  owner: string | undefined,
): TransactionResult | undefined {
  const reader = new ByteReader(bytes);
  const result = transactionResultCodec.read(reader);
  return decodeUtf8Bytes(reader.raw(reader.remainingBytes)) === (owner ?? '') ? result : undefined;
}
