import { z } from 'zod';
import { RequestProblem } from '../../api/core/problem.ts';
import { prepareTrim, type TrimRequest, toTrimBody } from '../../api/journal-trim.ts';
import { counterMax } from '../../common/types.ts';
import { jsonBody } from '../http/request/bodies.ts';
import { type Route, route } from '../http/route.ts';
import { runOperation } from '../http/transact.ts';

const positiveInteger = z.int().min(1).max(counterMax);
const trimSchema = z.strictObject({
  before: positiveInteger.optional(),
  olderThanMs: positiveInteger.optional(),
});

function toTrimRequest({ before, olderThanMs }: z.output<typeof trimSchema>): TrimRequest {
  if (before !== undefined && olderThanMs === undefined) return { before };
  if (before === undefined && olderThanMs !== undefined) return { olderThanMs };
  const detail = 'expected exactly one of "before" and "olderThanMs"';
  throw new RequestProblem('wrongShape', detail, 'Send a body such as {"before":1000}.');
}

/** The route that drops the oldest journal entries. */
export const trimRoutes: readonly Route[] = [
  route({
    method: 'post',
    path: '/v1/entries/trim',
    permission: 'cluster:admin',
    body: jsonBody(trimSchema, '{"before":1}'),
    isWrite: true,
    retryHint: 'A trim is safe to retry.',
    async handle(ctx, context, { body, ...options }) {
      const trim = await prepareTrim(context.client, toTrimRequest(body), options.deadlineMs);
      const { answer, leader } = await runOperation(ctx, context, trim, options);
      ctx.body = { ...toTrimBody(answer), leader };
    },
  }),
];
