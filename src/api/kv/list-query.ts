import { z } from 'zod';
import { type KeyRangeQuery, keyRange } from '../../machines/kv/key-range.ts';
import { booleanParam, customParam, integerParam } from '../core/fields.ts';
import { parseCursor } from './key-cursor.ts';
import { checkReadOptions, readOptionFields, revisionField } from './key-parameters.ts';
import { checkRange, rangeFields, toKeyBounds } from './key-range.ts';

const defaultLimit = 100;
const limitMax = 10_000;

/** Maps values of the `sort` parameter to the query's sort fields. */
const sortFields = {
  key: 'key',
  version: 'version',
  create_revision: 'createRevision',
  mod_revision: 'modRevision',
  value: 'value',
} as const satisfies Readonly<Record<string, KeyRangeQuery['sort']>>;
const sortNames = Object.keys(sortFields) as (keyof typeof sortFields)[];

/** The parameters of `GET /v1/kv`. */
export const listSchema = z
  .strictObject({
    ...readOptionFields,
    ...rangeFields,
    revision: revisionField().optional(),
    limit: integerParam({ min: 1, max: limitMax }).default(defaultLimit),
    keys_only: booleanParam().default(false),
    count_only: booleanParam().default(false),
    sort: z.enum(sortNames).default('key'),
    order: z.enum(['ascend', 'descend']).default('ascend'),
    min_mod_revision: revisionField().optional(),
    max_mod_revision: revisionField().optional(),
    min_create_revision: revisionField().optional(),
    max_create_revision: revisionField().optional(),
    cursor: customParam(parseCursor, 'the cursor returned with the previous page').optional(),
  })
  .superRefine(checkReadOptions)
  .superRefine(checkRange)
  .superRefine((query, context) => {
    const { cursor, revision, sort, order } = query;
    const reject = (field: string, message: string): void =>
      context.addIssue({ code: 'custom', path: [field], message });
    if (typeof cursor !== 'object') return;
    if (revision !== undefined) reject('revision', 'but the cursor already specifies one');
    if (sort !== 'key' || order !== 'ascend') {
      reject('cursor', 'but cursors require sort=key and order=ascend');
    }
    const range = toKeyBounds(query);
    if (cursor.start < range.start || (range.end !== '' && cursor.start >= range.end)) {
      reject('cursor', 'which belongs to another range: use the same prefix, start and end');
    }
  });
export type ListQuery = z.output<typeof listSchema>;

export function toRangeQuery(query: ListQuery): KeyRangeQuery {
  const { limit, keys_only: keysOnly, count_only: countOnly, cursor, revision } = query;
  const page = typeof cursor === 'object' ? cursor : { revision: revision ?? 0 };
  return keyRange({
    limit,
    withValues: !keysOnly,
    countOnly,
    sort: sortFields[query.sort],
    isDescending: query.order === 'descend',
    createdFrom: query.min_create_revision ?? 0,
    createdThrough: query.max_create_revision ?? 0,
    modifiedFrom: query.min_mod_revision ?? 0,
    modifiedThrough: query.max_mod_revision ?? 0,
    ...toKeyBounds(query),
    ...page,
  });
}
