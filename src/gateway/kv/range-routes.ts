import { z } from 'zod';
import { booleanParam } from '../../api/core/fields.ts';
import { expectResult } from '../../api/core/operation-result.ts';
import { toItemBody } from '../../api/kv/item-body.ts';
import { listSchema, readKeyPage } from '../../api/kv/key-page.ts';
import { lockHeaders, toFencingGuard } from '../../api/kv/key-parameters.ts';
import { checkRange, rangeFields, toKeyBounds } from '../../api/kv/key-range.ts';
import { setReadHeaders } from '../http/read-headers.ts';
import { jsonBody } from '../http/request/bodies.ts';
import { type Route, route } from '../http/route.ts';
import { runOperation, transact } from '../http/transact.ts';

/** Lists keys. All pages are read at the revision of the first page. */
const listKeysRoute = route({
  method: 'get',
  path: '/v1/kv',
  permission: 'keys:read',
  query: listSchema,
  async handle(ctx, { client }, { query, deadlineMs }) {
    const { body, view } = await readKeyPage(client, query, deadlineMs);
    setReadHeaders(ctx, view);
    ctx.set('X-Raft-Revision', String(body.revision));
    ctx.body = body;
  },
});

const deleteRangeRoute = route({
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
    const appliedTransaction = await transact(
      ctx,
      context,
      { compare: [], success, failure: [] },
      options,
    );
    const { deleted, revision, previous } = expectResult(
      'keys.delete',
      appliedTransaction.answers.at(-1),
    );
    const prevField = wantsPrevious ? { prev: previous.map(toItemBody) } : {};
    ctx.body = { deleted, revision, leader: appliedTransaction.leader, ...prevField };
  },
});

const revisionSchema = z
  .number({ error: 'expected a revision' })
  .int({ error: 'expected a revision' })
  .min(1);

const compactRoute = route({
  method: 'post',
  path: '/v1/kv/compact',
  permission: 'cluster:admin',
  body: jsonBody(z.strictObject({ revision: revisionSchema }), '{"revision":17}'),
  isWrite: true,
  retryHint: 'Compaction is safe to retry.',
  async handle(ctx, context, { body, ...options }) {
    const appliedTransaction = await runOperation(
      ctx,
      context,
      { op: 'keys.compact', ...body },
      options,
    );
    const { revision, oldest } = appliedTransaction.answer;
    ctx.body = { revision, oldest_revision: oldest, leader: appliedTransaction.leader };
  },
});

/** Routes to list and delete key ranges and to compact history. */
export const keyRangeRoutes: readonly Route[] = [listKeysRoute, deleteRangeRoute, compactRoute];
