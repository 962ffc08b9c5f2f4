import type { z } from 'zod';
import { RequestProblem } from '../../api/core/problem.ts';
import { journalGroup, type trimSchema } from '../../api/routes/journal.ts';
import { prepareTrim, type TrimRequest, toTrimBody } from '../../requests/journal-trim.ts';
import { type Route, route } from '../http/route.ts';
import { runOperation } from '../http/transact.ts';

function toTrimRequest({ before, olderThanMs }: z.output<typeof trimSchema>): TrimRequest {
  if (before !== undefined && olderThanMs === undefined) return { before };
  if (before === undefined && olderThanMs !== undefined) return { olderThanMs };
  const detail = 'expected exactly one of "before" and "olderThanMs"';
  throw new RequestProblem('wrongShape', detail, 'Send a body such as {"before":1000}.');
}

/** The route that drops the oldest journal entries. */
export const trimRoutes: readonly Route[] = [
  route(journalGroup, 'POST /v1/entries/trim', async (ctx, context, { body, ...options }) => {
    const trim = await prepareTrim(context.client, toTrimRequest(body), options.deadlineMs);
    const { answer, leader } = await runOperation(ctx, context, trim, options);
    ctx.body = { ...toTrimBody(answer), leader };
  }),
];
