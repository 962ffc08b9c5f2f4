import { expectResult } from '../../api/core/operation-result.ts';
import { toItemBody } from '../../api/kv/item-body.ts';
import { toFencingGuard } from '../../api/kv/key-parameters.ts';
import { toKeyBounds } from '../../api/kv/key-range.ts';
import { keysGroup } from '../../api/routes/keys.ts';
import { readKeyPage } from '../../requests/read-key-page.ts';
import { setReadHeaders } from '../http/read-headers.ts';
import { type Route, route } from '../http/route.ts';
import { runOperation, transact } from '../http/transact.ts';

/** Routes to list and delete key ranges and to compact history. */
export const keyRangeRoutes: readonly Route[] = [
  // Lists keys. All pages are read at the revision of the first page.
  route(keysGroup, 'GET /v1/kv', async (ctx, { client }, { query, deadlineMs }) => {
    const { body, view } = await readKeyPage(client, query, deadlineMs);
    setReadHeaders(ctx, view);
    ctx.set('X-Raft-Revision', String(body.revision));
    ctx.body = body;
  }),
  route(keysGroup, 'DELETE /v1/kv', async (ctx, context, { query, headers, ...options }) => {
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
  }),
  route(keysGroup, 'POST /v1/kv/compact', async (ctx, context, { body, ...options }) => {
    const appliedTransaction = await runOperation(
      ctx,
      context,
      { op: 'keys.compact', ...body },
      options,
    );
    const { revision, oldest } = appliedTransaction.answer;
    ctx.body = { revision, oldest_revision: oldest, leader: appliedTransaction.leader };
  }),
];
