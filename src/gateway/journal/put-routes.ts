import {
  expectAppendResult,
  toAppendOperation,
  withTrace,
} from '../../api/journal/append-operation.ts';
import { journalGroup } from '../../api/routes/journal.ts';
import { ClusterError } from '../../common/errors/cluster-error.ts';
import { singleOperation } from '../../machines/runtime/transaction.ts';
import { readTraceHeaders } from '../http/request/trace-headers.ts';
import { type Route, route } from '../http/route.ts';
import { transact } from '../http/transact.ts';

const createPutRoute = (key: 'POST /put_all' | 'POST /put_key'): Route =>
  route(journalGroup, key, async (ctx, context, request) => {
    const operation = toAppendOperation(request.body, request.query);
    const transaction = singleOperation(withTrace(operation, readTraceHeaders(ctx)));
    const appliedTransaction = await transact(ctx, context, transaction, request).catch(
      (error: unknown) => {
        throw attachBatchId(error, operation.batchId);
      },
    );
    if (request.body.wasRepaired) ctx.set('Warning', '299 - "trailing commas were removed"');
    const { term, index, leader, answers } = appliedTransaction;
    const { first, last, batchId: batch } = expectAppendResult(answers[0]);
    ctx.body = {
      msg: 'Data entries have been acknowledged by the server: [ack].',
      event: 'ack',
      count: last - first + 1,
      first,
      last,
      term,
      index,
      leader,
      batch,
    };
  });

/** Routes that append one JSON object or a batch of them to the journal. */
export const putRoutes: readonly Route[] = [
  createPutRoute('POST /put_all'),
  createPutRoute('POST /put_key'),
];

/**
 * Adds the batch ID to errors with an unknown outcome, so the client can check whether the write
 * committed.
 */
function attachBatchId(error: unknown, batchId: string): unknown {
  const isUnknown = error instanceof ClusterError && error.outcome === 'unknown';
  return isUnknown ? new ClusterError(error.code, error.message, { batchId }) : error;
}
