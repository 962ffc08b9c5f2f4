import { warnOnce } from '../../../common/errors/warn-once.ts';
import type { PreparedOperation, PreparedTransaction } from './prepared-transaction.ts';

/** Whether a transaction only reads, and has a `list` without a limit. */
export function canShortenLists({ success, failure }: PreparedTransaction): boolean {
  const operations = [...success, ...failure];
  return (
    operations.some(({ isWholeList }) => isWholeList) &&
    operations.every(({ op }) => op === 'get' || op === 'list')
  );
}

/** Limits each `list` without a limit to the default of the HTTP API, and warns once. */
export function shortenLists({
  compare,
  success,
  failure,
}: PreparedTransaction): PreparedTransaction {
  warnOnce(
    'short list',
    'transaction: a list without a limit exceeds 64 KiB, so only its first 100 keys are returned; pass a limit, or use kv.scan',
  );
  const shorten = ({ op, body, isWholeList }: PreparedOperation): PreparedOperation => ({
    op,
    body: isWholeList ? { ...body, limit: undefined } : body,
    isWholeList: false,
  });
  return { compare, success: success.map(shorten), failure: failure.map(shorten) };
}
