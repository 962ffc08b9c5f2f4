import type { z } from 'zod';
import { type ByteString, endOfPrefix } from '../../common/codec/byte-string.ts';
import { endOfStoredKey } from '../../machines/kv/migrated-key.ts';
import type { KeyBounds } from '../../machines/kv/reserved.ts';
import { rangeField } from './key-parameters.ts';

/* A key range is either a prefix or the half-open interval from `start` to `end`. */

export const rangeFields = {
  prefix: rangeField().optional(),
  start: rangeField().optional(),
  end: rangeField().optional(),
};

type RangeFields = {
  readonly key?: ByteString | undefined;
  readonly prefix?: ByteString | undefined;
  readonly start?: ByteString | undefined;
  readonly end?: ByteString | undefined;
};

/** Rejects empty ranges, and requests with more than one of a key, a prefix and bounds. */
export function checkRange(
  { key, prefix, start, end }: RangeFields,
  context: z.RefinementCtx,
): void {
  const reject = (field: string, message: string): void =>
    context.addIssue({ code: 'custom', path: [field], message });
  const isRange = start !== undefined || end !== undefined;
  if (key !== undefined && (prefix !== undefined || isRange)) {
    reject('key', 'but "prefix", "start" or "end" is also set: use a single key or a range');
  }
  if (prefix !== undefined && isRange) {
    reject('prefix', 'but "start" or "end" is also set: use either a prefix or a range');
  }
  const problem = validateBounds({ start, end });
  if (problem !== undefined) reject('end', problem);
}

/** Returns an error message if the bounds cannot contain any key, which is likely a mistake. */
export const validateBounds = ({ start, end }: RangeFields): string | undefined =>
  start !== undefined && end !== undefined && end !== '' && start >= end
    ? 'which is not greater than "start", so the range is empty'
    : undefined;

/** Converts a key, prefix or range to bounds. An empty `end` means no upper bound. */
export function toKeyBounds(range: RangeFields): KeyBounds {
  const {
    key,
    prefix = '' as ByteString,
    start = '' as ByteString,
    end = '' as ByteString,
  } = range;
  if (key !== undefined) return { start: key, end: endOfStoredKey(key) };
  return prefix === '' ? { start, end } : { start: prefix, end: endOfPrefix(prefix) };
}
