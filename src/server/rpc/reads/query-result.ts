import { type BufferHolder, uncountedMaxBytes } from '../../../common/memory/buffer-holder.ts';
import { system } from '../../../common/platform/system.ts';
import { createRefusal } from '../rejections.ts';
import { type PreparedReply, prepareRefusal } from './prepared-reply.ts';

/** The part of the remaining time that a query may wait for memory. It needs the rest to run. */
const waitFraction = 0.8;
const waitMaxMs = 60_000;

/** A query whose result is counted in the buffer budget until it is encoded or copied. */
export type BudgetedQuery = {
  /** The client's deadline, in `system.now()` time. */
  readonly deadlineMs: number;
  execute(remainingMs: number): Promise<PreparedReply>;
  openHolder(): BufferHolder;
  /** Receives the reply. It must release the holder, which only a large result has. */
  onReply(reply: PreparedReply, holder: BufferHolder | undefined): void;
};

/** Runs a query. A result that does not fit is dropped, and read again once there is room. */
export async function runWithinBudget(query: BudgetedQuery, remainingMs: number): Promise<void> {
  const reply = await query.execute(remainingMs);
  if (reply.sizeBytes <= uncountedMaxBytes) return query.onReply(reply, undefined);
  const holder = query.openHolder();
  if (holder.tryAdd(reply.sizeBytes)) return query.onReply(reply, holder);
  // Awaiting here would keep the result in memory.
  return repeatWhenReserved(query, holder, reply.sizeBytes);
}

async function repeatWhenReserved(
  { deadlineMs, execute, onReply }: BudgetedQuery,
  holder: BufferHolder,
  sizeBytes: number,
): Promise<void> {
  const timeoutMs = Math.min(waitMaxMs, waitFraction * (deadlineMs - system.now()));
  if (!(await holder.waitFor(sizeBytes, Math.max(0, timeoutMs)))) {
    const detail =
      'the requests and responses of other calls have used up the memory of this server';
    return onReply(prepareRefusal(createRefusal('REFUSAL_OVERLOADED', detail)), holder);
  }
  const reply = await execute(deadlineMs - system.now());
  holder.resize(reply.sizeBytes);
  onReply(reply, holder);
}
