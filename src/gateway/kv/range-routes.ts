import { z } from 'zod';
import { flag, textOf, wholeNumber } from '../../api/core/fields.ts';
import { answerTo } from '../../api/core/operation-result.ts';
import { itemBody } from '../../api/kv/item-body.ts';
import { type KeyRangeQuery, keyRange } from '../../machines/kv/key-range.ts';
import { describeRead } from '../http/read-headers.ts';
import { jsonBody } from '../http/request/bodies.ts';
import { type Route, route } from '../http/route.ts';
import { operate, transact } from '../http/transact.ts';
import { cursorOf, cursorText } from './key-cursor.ts';
import {
  checkReadDemand,
  guardOf,
  lockHeaders,
  readDemandFields,
  revisionField,
} from './key-parameters.ts';
import { boundsOf, checkRange, rangeFields } from './key-range.ts';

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

const listShape = z
  .strictObject({
    ...readDemandFields,
    ...rangeFields,
    revision: revisionField().optional(),
    limit: wholeNumber({ min: 1, max: limitMax }).default(defaultLimit),
    keys_only: flag().default(false),
    count_only: flag().default(false),
    sort: z.enum(sortNames).default('key'),
    order: z.enum(['ascend', 'descend']).default('ascend'),
    min_mod_revision: revisionField().optional(),
    max_mod_revision: revisionField().optional(),
    min_create_revision: revisionField().optional(),
    max_create_revision: revisionField().optional(),
    cursor: textOf(cursorOf, 'the cursor returned with the previous page').optional(),
  })
  .superRefine(checkReadDemand)
  .superRefine(checkRange)
  .superRefine((query, context) => {
    const { cursor, revision, sort, order } = query;
    const refuse = (field: string, message: string): void =>
      context.addIssue({ code: 'custom', path: [field], message });
    if (typeof cursor !== 'object') return;
    if (revision !== undefined) refuse('revision', 'but the cursor already specifies one');
    if (sort !== 'key' || order !== 'ascend') {
      refuse('cursor', 'but cursors require sort=key and order=ascend');
    }
    const range = boundsOf(query);
    if (cursor.start < range.start || (range.end !== '' && cursor.start >= range.end)) {
      refuse('cursor', 'which belongs to another range: use the same prefix, start and end');
    }
  });
type ListQuery = z.output<typeof listShape>;

function queryOf(query: ListQuery): KeyRangeQuery {
  const { limit, keys_only: keysOnly, count_only: countOnly, cursor, revision } = query;
  const page = typeof cursor === 'object' ? cursor : { revision: revision ?? 0 };
  return keyRange({
    ...boundsOf(query),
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
  query: listShape,
  async answer(ctx, { client }, { query, deadlineMs }) {
    const { consistency, maxStalenessMs, minIndex, server } = query;
    const demand = { consistency, maxStalenessMs, minIndex, server };
    const page = await client.query('keys.range', queryOf(query), demand, deadlineMs);
    const { items, next, isMore, revision, oldest } = page.answer;
    describeRead(ctx, page.view);
    ctx.set('X-Raft-Revision', String(revision));
    // The query counts keys from the cursor onward, so only the first page has the total.
    const isFirst = typeof query.cursor !== 'object';
    ctx.body = {
      keys: items.map(itemBody),
      ...(isFirst ? { count: page.answer.count } : {}),
      more: isMore,
      revision,
      oldest_revision: oldest,
      cursor: next === undefined ? null : cursorText({ revision, start: next }),
    };
  },
});

const deleteRange = route({
  method: 'delete',
  path: '/v1/kv',
  query: z
    .strictObject({ ...rangeFields, prev: flag().default(false) })
    .superRefine(checkRange)
    .superRefine(({ prefix, start, end }, context) => {
      const refuse = (field: string, message: string): void =>
        context.addIssue({ code: 'custom', path: [field], message });
      const meant = 'use end= to delete all keys from "start" onward';
      if (prefix === '') refuse('prefix', 'expected a prefix; use start=&end= to delete all keys');
      else if (prefix === undefined && start === undefined && end === undefined) {
        refuse('prefix', 'expected a prefix, or "start" and "end", to select the keys to delete');
      } else if (prefix === undefined && start === undefined) {
        refuse('start', 'expected a start key; use start= to delete from the first key');
      } else if (prefix === undefined && end === undefined)
        refuse('end', `expected an end key; ${meant}`);
    }),
  headers: lockHeaders,
  isWrite: true,
  ifUnknown: 'Count the keys with GET /v1/kv?count_only=true, or delete them again.',
  async answer(ctx, context, { query, headers, ...sending }) {
    const wantsPrevious = query.prev;
    const operation = { op: 'keys.delete', ...boundsOf(query), wantsPrevious } as const;
    const success = [...guardOf(headers), operation];
    const done = await transact(ctx, context, { compare: [], success, failure: [] }, sending);
    const { deleted, revision, previous } = answerTo('keys.delete', done.answers.at(-1));
    const prev = wantsPrevious ? { prev: previous.map(itemBody) } : {};
    ctx.body = { deleted, revision, leader: done.leader, ...prev };
  },
});

const revision = z
  .number({ error: 'expected a revision' })
  .int({ error: 'expected a revision' })
  .min(1);

const compact = route({
  method: 'post',
  path: '/v1/kv/compact',
  body: jsonBody(z.strictObject({ revision }), '{"revision":17}'),
  isWrite: true,
  ifUnknown: 'Compaction is safe to retry.',
  async answer(ctx, context, { body, ...sending }) {
    const done = await operate(ctx, context, { op: 'keys.compact', ...body }, sending);
    const { revision, oldest } = done.answer;
    ctx.body = { revision, oldest_revision: oldest, leader: done.leader };
  },
});

/** Routes to list and delete key ranges and to compact history. */
export const keyRangeRoutes: readonly Route[] = [listKeys, deleteRange, compact];
