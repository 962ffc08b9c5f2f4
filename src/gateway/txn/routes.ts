import { abortProblem } from '../../api/abort-problem.ts';
import { RequestProblem } from '../../api/core/problem.ts';
import { operationsMax } from '../../machines/runtime/transaction.ts';
import { jsonBody } from '../http/request/bodies.ts';
import { type Route, route } from '../http/route.ts';
import { findLatestRevision, sendTransaction } from '../http/transact.ts';
import { parseTransaction } from './parse.ts';
import { toResultBody } from './response.ts';
import { transactionSchema } from './schema.ts';

const example =
  '{"compare":[{"key":"owner","exists":false}],"then":[{"op":"put","key":"owner","value":"me"}]}';

/** The transaction route. It atomically runs `then` if all comparisons hold, otherwise `else`. */
export const transactionRoutes: readonly Route[] = [
  route({
    method: 'post',
    path: '/v1/txn',
    permission: 'perOperation',
    body: jsonBody(transactionSchema, example, { isLarge: true }),
    isWrite: true,
    retryHint:
      'Read the affected data before retrying. A transaction is safe to retry if it ' +
      'compares the mod_revision of a key that it writes.',
    async handle(ctx, context, { body, bytes, ...options }) {
      const transaction = parseTransaction(body, bytes);
      const { compare, success, failure } = transaction;
      if (compare.length + success.length + failure.length > operationsMax) {
        const detail = `the transaction has more than ${operationsMax} comparisons and operations`;
        throw new RequestProblem('wrongShape', detail, 'Split it into smaller transactions.');
      }
      const { result, leader, index } = await sendTransaction(ctx, context, transaction, options);
      if (result.type === 'aborted') throw abortProblem(result.reason, result.place);
      const { succeeded, answers } = result;
      const operations = succeeded ? body.then : body.else;
      const results = operations.map((operation, i) => toResultBody(operation, answers[i]));
      const revision = findLatestRevision(answers) ?? null;
      ctx.body = { succeeded, revision, results, index, leader };
    },
  }),
];
