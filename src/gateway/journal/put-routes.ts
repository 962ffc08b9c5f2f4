import { randomUUID } from 'node:crypto';
import { ClusterError } from '../../common/errors/cluster-error.ts';
import { type Batch, type BodyRule, manyObjects, oneObject } from '../http/request/bodies.ts';
import { type Route, route } from '../http/route.ts';
import { operate } from '../http/transact.ts';

const putRoute = (path: string, body: BodyRule<Batch>): Route =>
  route({
    method: 'post',
    path,
    isWrite: true,
    body,
    ifUnknown:
      'Check GET /v1/batches/{batch} before retrying. Send writes with an Idempotency-Key ' +
      'to make retries safe.',
    async answer(ctx, context, request) {
      const { count, data, wasMended } = request.body;
      const batchId = randomUUID();
      const operation = { op: 'journal.append', batchId, count, data } as const;
      const done = await operate(ctx, context, operation, request).catch((error: unknown) => {
        throw ofBatch(error, batchId);
      });
      if (wasMended) ctx.set('Warning', '299 - "trailing commas were removed"');
      const { term, index, leader, answer } = done;
      const { first, last, batchId: batch } = answer;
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
    },
  });

/** Routes that append one JSON object or a batch of them to the journal. */
export const putRoutes: readonly Route[] = [
  putRoute('/put_all', manyObjects),
  putRoute('/put_key', oneObject),
];

/**
 * Adds the batch ID to errors with an unknown outcome, so the client can check whether the write
 * committed.
 */
function ofBatch(error: unknown, batchId: string): unknown {
  const isOpen = error instanceof ClusterError && error.outcome === 'unknown';
  return isOpen ? new ClusterError(error.code, error.message, { batchId }) : error;
}
