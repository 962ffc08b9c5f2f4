import { withAppendOrder } from '../../api/journal/append-order.ts';
import { transactionsGroup } from '../../api/routes/transactions.ts';
import { toTransactionBody } from '../../api/txn/response.ts';
import { type Route, route } from '../http/route.ts';
import { sendTransaction } from '../http/transact.ts';

/** The transaction route. It atomically runs `then` if all comparisons hold, otherwise `else`. */
export const transactionRoutes: readonly Route[] = [
  route(transactionsGroup, 'POST /v1/txn', async (ctx, context, request) => {
    const { body } = request.body;
    const transaction = withAppendOrder(request.body.transaction, request.query);
    ctx.body = toTransactionBody(body, await sendTransaction(ctx, context, transaction, request));
  }),
];
