import { transactionsGroup } from '../../api/routes/transactions.ts';
import { parseTransaction } from '../../api/txn/parse.ts';
import { toTransactionBody } from '../../api/txn/response.ts';
import { computeInSlices } from '../http/request/compute.ts';
import { requireTimeLeftMs } from '../http/request-state.ts';
import { type Route, route } from '../http/route.ts';
import { sendTransaction } from '../http/transact.ts';

/** The transaction route. It atomically runs `then` if all comparisons hold, otherwise `else`. */
export const transactionRoutes: readonly Route[] = [
  route(transactionsGroup, 'POST /v1/txn', async (ctx, context, { body, bytes, idempotency }) => {
    const transaction = await computeInSlices(ctx, bytes.length, parseTransaction(body, bytes));
    const options = { deadlineMs: requireTimeLeftMs(ctx), idempotency };
    ctx.body = toTransactionBody(body, await sendTransaction(ctx, context, transaction, options));
  }),
];
