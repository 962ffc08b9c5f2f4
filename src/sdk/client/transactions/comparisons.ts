import {
  all,
  boolean,
  type Check,
  exactOptional,
  exclusive,
  type FieldChecks,
  integer,
  isRecord,
  nonEmptyText,
  object,
  oneOf,
  reject,
} from '../arguments/checks.ts';
import { hasKeyOrRange, type KeyRange, rangeFields, selectRange } from '../keys/key-range.ts';
import { automaticFormat, type Value, type ValueFormat } from '../keys/values.ts';
import { checkIfJobFence, type JobFence } from './fence.ts';

/** A property of a key. A missing key has the revisions and version 0, and equals no value. */
export type KeyTest<Type = Value> =
  | { readonly exists: boolean }
  | { readonly value: Type }
  | { readonly revision: number }
  | { readonly createRevision: number }
  | { readonly version: number };

/** A test of one key, of every key in a range, or of the fencing token of a lock or a job. */
export type TxnComparison =
  | (({ readonly key: string } | KeyRange) &
      KeyTest & {
        /**
         * How the stored property compares to the given one. Defaults to `=`. With `<` and `>`, a
         * `value` that is a number is compared as a number, and any other in byte order.
         */
        readonly is?: '=' | '!=' | '<' | '>';
      })
  | LockComparison
  | JobFence;

type LockComparison = { readonly lock: string; readonly token: number };

export const keyTestFields = (format: Pick<ValueFormat<never>, 'check'>): FieldChecks<KeyTest> => ({
  exists: exactOptional(boolean),
  value: exactOptional(format.check),
  revision: exactOptional(integer(0)),
  createRevision: exactOptional(integer(0)),
  version: exactOptional(integer(0)),
});
export const hasOneTest = exclusive(Object.keys(keyTestFields(automaticFormat)));

/** The order of JSON texts means nothing, and an object here is usually an item instead of its value. */
const hasOrderedValue: Check = (comparison, path) => {
  const { is, value } = comparison as Readonly<Record<string, unknown>>;
  if ((is === '<' || is === '>') && typeof value === 'object' && !(value instanceof Uint8Array))
    reject(
      `${path}.value`,
      value,
      `a number, a string or bytes for "${is}"; for a counter, pass Number(item.value)`,
    );
};

const checkKeyComparison = all(
  object<Exclude<TxnComparison, LockComparison | JobFence>>({
    key: exactOptional(nonEmptyText),
    ...rangeFields,
    ...keyTestFields(automaticFormat),
    is: exactOptional(oneOf(['=', '!=', '<', '>'])),
  }),
  hasKeyOrRange,
  hasOneTest,
  hasOrderedValue,
);
const checkLockComparison = object<LockComparison>({ lock: nonEmptyText, token: integer(0) });

export const checkComparison: Check = (value, path) => {
  if (checkIfJobFence(value, path)) return;
  (isRecord(value) && 'lock' in value ? checkLockComparison : checkKeyComparison)(value, path);
};

export function encodeKeyTest<Type>(test: KeyTest<Type>, format: ValueFormat<Type>): object {
  const { exists, value, revision, createRevision, version } = test as Record<string, unknown>;
  if (value === undefined) {
    return { exists, mod_revision: revision, create_revision: createRevision, version };
  }
  const { type: _, ...stored } = format.encode(value as Type);
  return stored;
}

export function encodeComparison(comparison: TxnComparison): object {
  if ('lock' in comparison || 'job' in comparison) return comparison;
  const { key, value } = comparison as { readonly key?: string; readonly value?: unknown };
  const keys = key === undefined ? selectRange(comparison as KeyRange) : { key };
  const { is } = comparison;
  if (typeof value === 'number' && (is === '<' || is === '>')) return { ...keys, value, is };
  return { ...keys, ...encodeKeyTest(comparison, automaticFormat), is };
}
