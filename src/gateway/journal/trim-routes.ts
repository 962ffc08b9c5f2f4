import { journalGroup } from '../../api/routes/journal.ts';
import { listRetentionRules, runTrim } from '../../requests/journal-trim.ts';
import { type Route, route } from '../http/route.ts';
import { runOperation } from '../http/transact.ts';

/** The routes that delete journal entries, at once or by a rule. */
export const trimRoutes: readonly Route[] = [
  route(journalGroup, 'POST /v1/entries/trim', async (ctx, context, { body, ...options }) => {
    ctx.body = await runTrim(
      context.client,
      body,
      options.deadlineMs,
      async operation => (await runOperation(ctx, context, operation, options)).answer,
    );
  }),
  route(journalGroup, 'GET /v1/retention', async (ctx, { client }, { deadlineMs }) => {
    ctx.body = await listRetentionRules(client, deadlineMs);
  }),
  route(journalGroup, 'PUT /v1/retention', async (ctx, context, { body, ...options }) => {
    const { answer, leader } = await runOperation(
      ctx,
      context,
      { op: 'journal.setRule', ...body },
      options,
    );
    ctx.body = { existed: answer.existed, leader };
  }),
  route(journalGroup, 'DELETE /v1/retention', async (ctx, context, { query, ...options }) => {
    const removal = { op: 'journal.setRule', ...query, maxAgeMs: undefined } as const;
    const { answer, leader } = await runOperation(ctx, context, removal, options);
    ctx.body = { existed: answer.existed, leader };
  }),
];
