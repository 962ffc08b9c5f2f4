import { withTrace } from '../../api/journal/append-operation.ts';
import { withAppendOrder } from '../../api/journal/append-order.ts';
import { transactionsGroup } from '../../api/routes/transactions.ts';
import { toTransactionBody } from '../../api/txn/response.ts';
import type { Transaction } from '../../machines/runtime/transaction.ts';
import { readTraceHeaders } from '../http/request/trace-headers.ts';
import { type Route, route } from '../http/route.ts';
import { sendTransaction } from '../http/transact.ts';
import { withUniqueHolders } from '../kv/unique-holders.ts';

/** The transaction route. It atomically runs `then` if all comparisons hold, otherwise `else`. */
export const transactionRoutes: readonly Route[] = [
  route(transactionsGroup, 'POST /v1/txn', async (ctx, context, request) => {
    const { body } = request.body;
    // A group merges the calls of several traces, so its request belongs to none of them.
    const trace = request.query.batch === undefined ? readTraceHeaders(ctx) : undefined;
    const transaction = withAppendOrder(
      traceAppends(withUniqueHolders(request.body.transaction, context, request), trace),
      request.query,
    );
    ctx.body = toTransactionBody(body, await sendTransaction(ctx, context, transaction, request));
  }),
];

function traceAppends(transaction: Transaction, trace: string | undefined): Transaction {
  if (trace === undefined) return transaction;
  const { compare, success, failure } = transaction;
  return {
    compare,
    success: success.map(operation => withTrace(operation, trace)),
    failure: failure.map(operation => withTrace(operation, trace)),
  };
}
