import { byteString, count, enumeration } from '../../common/codec/codecs.ts';
import type { Draft } from '../contract/draft.ts';
import { condition } from '../contract/machine.ts';
import { countScanned } from './change.ts';
import { boundCodec } from './item.ts';
import { needsRangeRead } from './permissions.ts';
import type { KeyRecord } from './record.ts';
import { type KeyBounds, toKeyRange } from './reserved.ts';
import { scanKeys } from './select.ts';
import { keysSlot } from './state.ts';

type Relation = '=' | '!=' | '<' | '>';

const bounds = { start: boundCodec, end: boundCodec };
const is = enumeration<Relation>('=', '!=', '<', '>');

function compare<T extends string | number>(left: T, is: Relation, right: T): boolean {
  if (is === '=') return left === right;
  if (is === '!=') return left !== right;
  return is === '<' ? left < right : left > right;
}

/** Whether the predicate holds for every key in the range. An empty range acts as an absent key. */
function holdsInRange(
  draft: Draft,
  range: KeyBounds,
  holds: (record: KeyRecord | undefined) => boolean,
): boolean {
  let isEmpty = true;
  for (const [, record] of scanKeys(draft.get(keysSlot), toKeyRange(range))) {
    if (!holds(record)) return false;
    isEmpty = false;
    countScanned(draft, 1);
  }
  return !isEmpty || holds(undefined);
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
    input: { ...bounds, is, number: count() },
    permission: needsRangeRead,
    holds: (draft, { is, number, ...range }) =>
      holdsInRange(draft, range, record => compare(record?.[field] ?? 0, is, number)),
  });

export const version = numericCondition('version', 1);
export const createRevision = numericCondition('createRevision', 2);
export const modRevision = numericCondition('modRevision', 3);
export const lease = numericCondition('lease', 4);

/** Compares values. For an absent key, only `!=` holds. */
export const value = condition({
  code: 5,
  input: { ...bounds, is, value: byteString() },
  permission: needsRangeRead,
  holds: (draft, { is, value, ...range }) =>
    holdsInRange(draft, range, record =>
      record === undefined ? is === '!=' : compare(record.value, is, value),
    ),
});
