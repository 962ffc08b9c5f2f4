import { journalGroup } from '../../api/routes/journal.ts';
import { declareLost } from '../../requests/journal-lost.ts';
import { listRetention } from '../../requests/journal-retention.ts';
import { runTrim } from '../../requests/journal-trim.ts';
import { type Route, route } from '../http/route.ts';
import { runOperation, transact } from '../http/transact.ts';

/** The routes that delete journal entries, at once or by a rule. */
export const trimRoutes: readonly Route[] = [
  route(journalGroup, 'POST /v1/entries/trim', async (ctx, context, { body, ...options }) => {
    ctx.body = await runTrim(context.client, body, options.deadlineMs, (transaction, deadlineMs) =>
      transact(ctx, context, transaction, { ...options, deadlineMs }),
    );
  }),
  route(journalGroup, 'POST /v1/entries/lost', async (ctx, context, { body, ...options }) => {
    ctx.body = await declareLost(
      context.client,
      body,
      options.deadlineMs,
      (operation, deadlineMs) => runOperation(ctx, context, operation, { ...options, deadlineMs }),
    );
  }),
  route(journalGroup, 'GET /v1/retention', async (ctx, { client }, { deadlineMs }) => {
    ctx.body = await listRetention(client, deadlineMs);
  }),
  route(journalGroup, 'PUT /v1/retention', async (ctx, context, { body, ...options }) => {
    const { maxBytes, ...rule } = body;
    const change =
      maxBytes === undefined
        ? ({ op: 'journal.setRule', ...rule } as const)
        : ({ op: 'journal.setSizedRule', ...rule, maxBytes } as const);
    const { answer, leader } = await runOperation(ctx, context, change, options);
    ctx.body = { existed: answer.existed, leader };
  }),
  route(journalGroup, 'DELETE /v1/retention', async (ctx, context, { query, ...options }) => {
    const removal = { op: 'journal.setRule', ...query, maxAgeMs: undefined } as const;
    const { answer, leader } = await runOperation(ctx, context, removal, options);
    ctx.body = { existed: answer.existed, leader };
  }),
];
