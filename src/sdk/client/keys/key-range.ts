import { InvalidArgumentError } from '../../../common/errors/invalid-argument.ts';
import {
  all,
  type Check,
  exactOptional,
  exclusive,
  type FieldChecks,
  text,
} from '../arguments/checks.ts';

/** The keys with a prefix, or from `start` up to but excluding `end`, in byte order. */
export type KeyRange =
  | {
      /** An empty prefix selects all keys, except for deleting. */
      readonly prefix: string;
    }
  | {
      readonly start: string;
      /** An empty string means no upper bound. */
      readonly end: string;
    };

export const rangeFields: FieldChecks<KeyRange> = {
  prefix: exactOptional(text),
  start: exactOptional(text),
  end: exactOptional(text),
};

const checkBothBounds: Check = (value, path) => {
  const { start, end } = value as Readonly<Record<string, unknown>>;
  if ((start === undefined) === (end === undefined)) return;
  const message = `${path} needs both start and end; an empty string means no bound`;
  throw new InvalidArgumentError(message);
};

/** Requires one selector in an object with `rangeFields`, so that none never means all keys. */
export const hasRange = all(checkBothBounds, exclusive(['prefix', 'start']));
export const hasKeyOrRange = all(checkBothBounds, exclusive(['key', 'prefix', 'start']));

export const hasDeletableRange: Check = (value, path) => {
  hasRange(value, path);
  if (selectRange(value as KeyRange).prefix !== '') return;
  const message = `${path}.prefix is empty; to delete all keys, pass { start: '', end: '' }`;
  throw new InvalidArgumentError(message);
};

type RangeFields = { readonly [Name in 'prefix' | 'start' | 'end']?: string | undefined };

export const selectRange = ({ prefix, start, end }: RangeFields): RangeFields => ({
  prefix,
  start,
  end,
});

const keyMaxBytes = 1024;

/** Returns the range of one key. The bound after a key of maximum length would be too long. */
export const rangeOfKey = (key: string): RangeFields =>
  Buffer.byteLength(key) < keyMaxBytes ? { start: key, end: `${key}\0` } : { prefix: key };
