import { parseTransaction } from '../../api/txn/parse.ts';
import { toTransactionBody } from '../../api/txn/response.ts';
import { transactionSchema, validateTransactionBody } from '../../api/txn/schema.ts';
import { jsonBody } from '../http/request/bodies.ts';
import { computeInSlices } from '../http/request/compute.ts';
import { requireTimeLeftMs } from '../http/request-state.ts';
import { type Route, route } from '../http/route.ts';
import { sendTransaction } from '../http/transact.ts';

const exampleBody =
  '{"compare":[{"key":"owner","exists":false}],"then":[{"op":"put","key":"owner","value":"me"}]}';

/** The transaction route. It atomically runs `then` if all comparisons hold, otherwise `else`. */
export const transactionRoutes: readonly Route[] = [
  route({
    method: 'post',
    path: '/v1/txn',
    permission: 'perOperation',
    body: jsonBody(transactionSchema, exampleBody, {
      isLarge: true,
      validateInSteps: validateTransactionBody,
    }),
    isWrite: true,
    retryHint:
      'Read the affected data before retrying. A transaction is safe to retry if it ' +
      'compares the mod_revision of a key that it writes.',
    async handle(ctx, context, { body, bytes, idempotency }) {
      const transaction = await computeInSlices(ctx, bytes.length, parseTransaction(body, bytes));
      const options = { deadlineMs: requireTimeLeftMs(ctx), idempotency };
      ctx.body = toTransactionBody(body, await sendTransaction(ctx, context, transaction, options));
    },
  }),
];
