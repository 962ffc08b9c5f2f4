import { type EventPage, fetchWaitHeader, pollMaxMs } from '../../api/bullmq/requests.ts';
import { RequestProblem } from '../../api/core/problem.ts';
import { singleOperation, type Transaction } from '../../machines/runtime/transaction.ts';
import type { GatewayContext } from '../http/context.ts';
import type { Exchange } from '../http/exchange.ts';
import { getArrivalTimeMs } from '../http/guards/request-scheduler.ts';
import { takePendingRefusal } from '../http/guards/spare-capacity.ts';
import { disconnectSignal } from '../http/long-poll.ts';

const noOperations: Transaction = { compare: [], success: [], failure: [] };

/**
 * Holds a fetch as its header asks, and returns the transaction to send then, if any.
 *
 * A wait of 0 ends an earlier attempt, by writing nothing under its idempotency key. That returns the
 * job if the attempt has claimed one, and otherwise keeps it from ever doing so.
 */
export async function awaitJob(
  ctx: Exchange,
  { client, waitingFetches }: GatewayContext,
  { success: [operation, other] }: Transaction,
): Promise<{ readonly transaction: Transaction | undefined; readonly page: EventPage }> {
  const match = /^(\d{1,16}),(\d{1,5})$/.exec(ctx.get(fetchWaitHeader));
  const [after, waitMs] = [Number(match?.[1]), Number(match?.[2])];
  const isValid = Number.isSafeInteger(after) && waitMs <= pollMaxMs;
  if (!isValid || operation?.op !== 'bullmq.fetch' || other !== undefined) {
    throw new RequestProblem(
      'badParameter',
      `the header ${fetchWaitHeader} needs a cursor and up to ${pollMaxMs} ms, and a single bullmq.fetch`,
      'Send it as CURSOR,MILLISECONDS, or omit it.',
    );
  }
  if (waitMs === 0)
    return { transaction: noOperations, page: { events: [], through: after, isCompacted: false } };
  // A waiting fetch would hold the spare capacity that renewals need.
  const refusal = takePendingRefusal(ctx.req);
  if (refusal !== undefined) throw refusal;
  const startedAtMs = performance.now();
  const signal = disconnectSignal(ctx, waitMs);
  const { page, fetch } = await waitingFetches.wait(
    client,
    operation,
    { after, waitMs },
    signal,
    getArrivalTimeMs(ctx.req),
  );
  ctx.state.heldMs = performance.now() - startedAtMs;
  ctx.state.endsAtMs = (ctx.state.endsAtMs ?? 0) + ctx.state.heldMs;
  return { transaction: fetch && singleOperation(fetch), page };
}
