import { decode, encode } from '../../common/codec/codec.ts';
import { count, fields, flag, oneOf } from '../../common/codec/codecs.ts';
import { type TransactionResult, transactionResultVariants } from './transaction.ts';

/** The outcome of a committed transaction, as returned to the client. */
export type Result =
  | TransactionResult
  /** The result of a transaction that had an idempotency key. */
  | {
      readonly type: 'remembered';
      readonly result: TransactionResult;
      /** Term of the log entry in which the transaction took effect. */
      readonly term: number;
      readonly index: number;
      /** Whether this request duplicated an earlier one and so had no effect. */
      readonly isReplay: boolean;
      /** The deduplication window: every key used within this time is still recorded. */
      readonly windowMs: number;
    }
  /** The idempotency key was used for another request. */
  | { readonly type: 'keyReused' }
  /** The idempotency table is full, and no record is old enough to evict. */
  | { readonly type: 'idempotencyFull' }
  /** The session or its cached result was evicted. The first attempt may have committed. */
  | { readonly type: 'sessionExpired' };

export const transactionResultCodec = oneOf<TransactionResult>('type', transactionResultVariants);

export const resultCodec = oneOf<Result>('type', {
  ...transactionResultVariants,
  remembered: {
    code: 3,
    shape: fields({
      result: transactionResultCodec,
      term: count(),
      index: count(),
      isReplay: flag,
      windowMs: count(),
    }),
  },
  keyReused: { code: 4, shape: fields({}) },
  idempotencyFull: { code: 5, shape: fields({}) },
  sessionExpired: { code: 6, shape: fields({}) },
});

export const encodeResult = (result: Result): Buffer => encode(resultCodec, result);

/** Throws `MalformedBytes` for invalid bytes. */
export const decodeResult = (bytes: Uint8Array): Result => decode(resultCodec, bytes);
