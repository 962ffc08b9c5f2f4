import { byteString, count, word } from '../../common/codec/codecs.ts';
import type { Draft } from '../contract/draft.ts';
import { condition } from '../contract/machine.ts';
import { look } from './change.ts';
import { boundShape } from './item.ts';
import type { KeyRecord } from './record.ts';
import { type KeyBounds, rangeOf } from './reserved.ts';
import { keysIn } from './select.ts';
import { keysSlot } from './state.ts';

type Relation = '=' | '!=' | '<' | '>';

const bounds = { start: boundShape, end: boundShape };
const is = word<Relation>('=', '!=', '<', '>');

function isRelated<T extends string | number>(left: T, is: Relation, right: T): boolean {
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
  for (const [, record] of keysIn(draft.get(keysSlot), rangeOf(range))) {
    if (!holds(record)) return false;
    isEmpty = false;
    look(draft, 1);
  }
  return !isEmpty || holds(undefined);
}

/** An absent key has version, revisions and lease 0. */
const numberOf = (field: 'version' | 'createRevision' | 'modRevision' | 'lease', code: number) =>
  condition({
    code,
    takes: { ...bounds, is, number: count() },
    holds: (draft, { is, number, ...range }) =>
      holdsInRange(draft, range, record => isRelated(record?.[field] ?? 0, is, number)),
  });

export const version = numberOf('version', 1);
export const createRevision = numberOf('createRevision', 2);
export const modRevision = numberOf('modRevision', 3);
export const lease = numberOf('lease', 4);

/** Compares values. For an absent key, only `!=` holds. */
export const value = condition({
  code: 5,
  takes: { ...bounds, is, value: byteString() },
  holds: (draft, { is, value, ...range }) =>
    holdsInRange(draft, range, record =>
      record === undefined ? is === '!=' : isRelated(record.value, is, value),
    ),
});
