import { byteString, count, enumeration, float } from '../../common/codec/codecs.ts';
import { featureLevels } from '../../common/feature-levels.ts';
import { parseStoredNumber } from '../../common/stored-number.ts';
import type { Draft } from '../contract/draft.ts';
import { condition } from '../contract/machine.ts';
import { countScannedKeys } from './change.ts';
import { estimateComparison } from './costs.ts';
import { rangeBoundCodec } from './item.ts';
import { needsRangeRead } from './permissions.ts';
import type { KeyRecord } from './record.ts';
import { type KeyBounds, toKeyRange } from './reserved.ts';
import { scanKeys } from './select.ts';
import { keysSlot } from './state.ts';

type Relation = '=' | '!=' | '<' | '>';

const boundsFields = { start: rangeBoundCodec, end: rangeBoundCodec };
const is = enumeration<Relation>('=', '!=', '<', '>');

export function compare<T extends string | number | bigint>(
  left: T,
  relation: Relation,
  right: T,
): boolean {
  if (relation === '=') return left === right;
  if (relation === '!=') return left !== right;
  return relation === '<' ? left < right : left > right;
}

/** Whether the predicate holds for every key in the range. An empty range acts as an absent key. */
function holdsInRange(
  draft: Draft,
  range: KeyBounds,
  predicate: (record: KeyRecord | undefined) => boolean,
): boolean {
  let isEmpty = true;
  for (const [, record] of scanKeys(draft.get(keysSlot), toKeyRange(range))) {
    if (!predicate(record)) return false;
    isEmpty = false;
    countScannedKeys(draft, 1);
  }
  return !isEmpty || predicate(undefined);
}

/**
 * Defines a condition that compares a numeric field of a key. For a key that does not exist, every
 * such field is 0.
 */
const numericCondition = (
  field: 'version' | 'createRevision' | 'modRevision' | 'lease',
  code: number,
) =>
  condition({
    code,
    input: { ...boundsFields, is, number: count() },
    permission: needsRangeRead,
    cost: estimateComparison,
    holds: (draft, { is, number, ...range }) =>
      holdsInRange(draft, range, record => compare(record?.[field] ?? 0, is, number)),
  });

export const versionCondition = numericCondition('version', 1);
export const createRevisionCondition = numericCondition('createRevision', 2);
export const modRevisionCondition = numericCondition('modRevision', 3);
export const leaseCondition = numericCondition('lease', 4);

/** Compares values. For an absent key, only `!=` holds. */
export const value = condition({
  code: 5,
  input: {
    ...boundsFields,
    /** The comparison operator. */
    is,
    value: byteString(),
  },
  permission: needsRangeRead,
  cost: estimateComparison,
  holds: (draft, { is, value, ...range }) =>
    holdsInRange(draft, range, record =>
      record === undefined ? is === '!=' : compare(record.value, is, value),
    ),
});

/** Compares values as decimal numbers. For an absent key or any other value, only `!=` holds. */
export const numberCondition = condition({
  code: 7,
  since: featureLevels.numberComparisons,
  input: { ...boundsFields, is, number: float },
  permission: needsRangeRead,
  cost: estimateComparison,
  holds: (draft, { is, number, ...range }) =>
    holdsInRange(draft, range, record => compare(parseStoredNumber(record?.value), is, number)),
});
