import { jobsGroup } from '../../api/routes/jobs.ts';
import type { BulkCursor } from '../../machines/jobs/operations/bounded-operations.ts';
import type { Idempotency } from '../../machines/runtime/command.ts';
import { singleOperation } from '../../machines/runtime/transaction.ts';
import {
  applyToAllJobs,
  countAllJobs,
  type ExecutePage,
} from '../../requests/jobs/bulk-actions.ts';
import { disconnectSignal } from '../http/long-poll.ts';
import { type Route, route } from '../http/route.ts';
import { replayHeader, transact } from '../http/transact.ts';
import { createLeaseQuery } from './lease-query.ts';

/** The route that changes all jobs in a state, with one transaction for each page. */
export const bulkRoute: Route = route(
  jobsGroup,
  'POST /v1/jobs/bulk',
  async (ctx, context, { body: { dryRun, ...action }, deadlineMs, idempotency }) => {
    const signal = disconnectSignal(ctx, 0);
    // Its duration grows with the number of jobs, and must not count as the latency of a write.
    ctx.state.permit?.release();
    const execute: ExecutePage = async (operation, from) => {
      // The response is a replay only if the earlier attempt had reached the last page.
      ctx.res.removeHeader(replayHeader);
      const options = { deadlineMs, idempotency: idempotency && toPageKey(idempotency, from) };
      return (await transact(ctx, context, singleOperation(operation), options)).answers[0];
    };
    const count = dryRun
      ? await countAllJobs(createLeaseQuery(context, deadlineMs), action, signal)
      : await applyToAllJobs(execute, action, signal);
    ctx.body = { action: action.action, count, dry_run: dryRun };
  },
);

/**
 * Gives each later page a key of its own, which no header can hold. A retry thus gets the cursors of
 * the earlier attempt, and continues it with the jobs that were in the state then.
 */
const toPageKey = (request: Idempotency, { line, place, startToken }: BulkCursor): Idempotency =>
  line === 0 && place === 0 && startToken === 0
    ? request
    : { ...request, key: `${request.key}\n${line}.${place}.${startToken}` };
