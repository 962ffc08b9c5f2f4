import { refuseLosses } from '../../api/core/confirmation.ts';
import { journalGroup } from '../../api/routes/journal.ts';
import { startTimeLimit } from '../../common/platform/time-limit.ts';
import type { Operation } from '../../machines/runtime/registry.ts';
import { JournalGuards } from '../../requests/journal-guards.ts';
import { declareLost } from '../../requests/journal-lost.ts';
import { listRetention } from '../../requests/journal-retention.ts';
import { runTrim } from '../../requests/journal-trim.ts';
import type { RouteContext } from '../http/context.ts';
import type { Exchange } from '../http/exchange.ts';
import { type Route, route, type WriteOptions } from '../http/route.ts';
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
    const { maxBytes, confirm, ...rule } = body;
    const change =
      maxBytes === undefined
        ? ({ op: 'journal.setRule', ...rule } as const)
        : ({ op: 'journal.setSizedRule', ...rule, maxBytes } as const);
    await changeRule(ctx, context, change, { ...options, confirm }, guards =>
      guards.checkRule(body),
    );
  }),
  route(journalGroup, 'DELETE /v1/retention', async (ctx, context, { query, ...options }) => {
    const { prefix, confirm } = query;
    const removal = { op: 'journal.setRule', prefix, maxAgeMs: undefined } as const;
    await changeRule(ctx, context, removal, { ...options, confirm }, guards =>
      guards.checkRuleRemoval(prefix),
    );
  }),
];

async function changeRule(
  ctx: Exchange,
  context: RouteContext,
  change: Operation & { readonly op: 'journal.setRule' | 'journal.setSizedRule' },
  { confirm, ...options }: WriteOptions & { readonly confirm: boolean | undefined },
  listLosses: (guards: JournalGuards) => Promise<readonly string[]>,
): Promise<void> {
  const timeLeftMs = startTimeLimit(options.deadlineMs);
  if (!confirm) refuseLosses(await listLosses(new JournalGuards(context.client, timeLeftMs())));
  const deadlineMs = timeLeftMs();
  const { answer, leader } = await runOperation(ctx, context, change, { ...options, deadlineMs });
  ctx.body = { existed: answer.existed, leader };
}
