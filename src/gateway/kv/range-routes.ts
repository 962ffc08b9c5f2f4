import { z } from 'zod';
import { booleanParam, customParam, integerParam } from '../../api/core/fields.ts';
import { expectResult } from '../../api/core/operation-result.ts';
import { toItemBody } from '../../api/kv/item-body.ts';
import { type KeyRangeQuery, keyRange } from '../../machines/kv/key-range.ts';
import { setReadHeaders } from '../http/read-headers.ts';
import { jsonBody } from '../http/request/bodies.ts';
import { type Route, route } from '../http/route.ts';
import { runOperation, transact } from '../http/transact.ts';
import { formatCursor, parseCursor } from './key-cursor.ts';
import {
  checkReadOptions,
  lockHeaders,
  readOptionFields,
  revisionField,
  toFencingGuard,
} from './key-parameters.ts';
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

const listSchema = z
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
type ListQuery = z.output<typeof listSchema>;

function toRangeQuery(query: ListQuery): KeyRangeQuery {
  const { limit, keys_only: keysOnly, count_only: countOnly, cursor, revision } = query;
  const page = typeof cursor === 'object' ? cursor : { revision: revision ?? 0 };
  return keyRange({
    ...toKeyBounds(query),
    ...page,
    limit,
    withValues: !keysOnly,
    countOnly,
    sort: sortFields[query.sort],
    isDescending: query.order === 'descend',
    createdFrom: query.min_create_revision ?? 0,
    createdThrough: query.max_create_revision ?? 0,
    modifiedFrom: query.min_mod_revision ?? 0,
    modifiedThrough: query.max_mod_revision ?? 0,
  });
}

/** Lists keys. All pages are read at the revision of the first page. */
const listKeys = route({
  method: 'get',
  path: '/v1/kv',
  permission: 'keys:read',
  query: listSchema,
  async handle(ctx, { client }, { query, deadlineMs }) {
    const { consistency, maxStalenessMs, minIndex, server } = query;
    const readOptions = { consistency, maxStalenessMs, minIndex, server };
    const page = await client.query('keys.range', toRangeQuery(query), readOptions, deadlineMs);
    const { items, next, isMore, revision, oldest } = page.answer;
    setReadHeaders(ctx, page.view);
    ctx.set('X-Raft-Revision', String(revision));
    // The query counts keys from the cursor onward, so only the first page has the total.
    const isFirst = typeof query.cursor !== 'object';
    ctx.body = {
      keys: items.map(toItemBody),
      ...(isFirst ? { count: page.answer.count } : {}),
      more: isMore,
      revision,
      oldest_revision: oldest,
      cursor: next === undefined ? null : formatCursor({ revision, start: next }),
    };
  },
});

const deleteRange = route({
  method: 'delete',
  path: '/v1/kv',
  permission: 'keys:write',
  query: z
    .strictObject({ ...rangeFields, prev: booleanParam().default(false) })
    .superRefine(checkRange)
    .superRefine(({ prefix, start, end }, context) => {
      const reject = (field: string, message: string): void =>
        context.addIssue({ code: 'custom', path: [field], message });
      const advice = 'use end= to delete all keys from "start" onward';
      if (prefix === '') reject('prefix', 'expected a prefix; use start=&end= to delete all keys');
      else if (prefix === undefined && start === undefined && end === undefined) {
        reject('prefix', 'expected a prefix, or "start" and "end", to select the keys to delete');
      } else if (prefix === undefined && start === undefined) {
        reject('start', 'expected a start key; use start= to delete from the first key');
      } else if (prefix === undefined && end === undefined)
        reject('end', `expected an end key; ${advice}`);
    }),
  headers: lockHeaders,
  isWrite: true,
  retryHint: 'Count the keys with GET /v1/kv?count_only=true, or delete them again.',
  async handle(ctx, context, { query, headers, ...options }) {
    const wantsPrevious = query.prev;
    const operation = { op: 'keys.delete', ...toKeyBounds(query), wantsPrevious } as const;
    const success = [...toFencingGuard(headers), operation];
    const applied = await transact(ctx, context, { compare: [], success, failure: [] }, options);
    const { deleted, revision, previous } = expectResult('keys.delete', applied.answers.at(-1));
    const prev = wantsPrevious ? { prev: previous.map(toItemBody) } : {};
    ctx.body = { deleted, revision, leader: applied.leader, ...prev };
  },
});

const revision = z
  .number({ error: 'expected a revision' })
  .int({ error: 'expected a revision' })
  .min(1);

const compact = route({
  method: 'post',
  path: '/v1/kv/compact',
  permission: 'cluster:admin',
  body: jsonBody(z.strictObject({ revision }), '{"revision":17}'),
  isWrite: true,
  retryHint: 'Compaction is safe to retry.',
  async handle(ctx, context, { body, ...options }) {
    const applied = await runOperation(ctx, context, { op: 'keys.compact', ...body }, options);
    const { revision, oldest } = applied.answer;
    ctx.body = { revision, oldest_revision: oldest, leader: applied.leader };
  },
});

/** Routes to list and delete key ranges and to compact history. */
export const keyRangeRoutes: readonly Route[] = [listKeys, deleteRange, compact];
