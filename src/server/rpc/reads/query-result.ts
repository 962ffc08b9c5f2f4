import { type BufferHolder, uncountedMaxBytes } from '../../../common/memory/buffer-holder.ts';
import { system } from '../../../common/platform/system.ts';
import type { QueryReply } from '../../../transport/generated/gossipraft/QueryReply.ts';
import { createRefusal } from '../rejections.ts';

/** A reply that has not been encoded yet. Its result shares keys and values with the state. */
export type PreparedReply = {
  /** An estimate of the result's size, which is also about that of its encoding. */
  readonly sizeBytes: number;
  encode(): QueryReply;
};

/** The part of the remaining time that a query may wait for memory. It needs the rest to run. */
const waitFraction = 0.8;
const waitMaxMs = 60_000;
const fieldBytes = 12;
/** Results are lists of records. Anything deeper is small, or belongs to the state. */
const estimatedDepthMax = 6;

export const prepareReply = (reply: QueryReply): PreparedReply => ({
  sizeBytes: 0,
  encode: () => reply,
});

export function estimateBytes(value: unknown, depth = 0): number {
  if (typeof value === 'string') return fieldBytes + value.length;
  if (typeof value !== 'object' || value === null || depth > estimatedDepthMax) return fieldBytes;
  if (value instanceof Uint8Array) return fieldBytes + value.length;
  let bytes = fieldBytes;
  if (Array.isArray(value)) for (const item of value) bytes += estimateBytes(item, depth + 1);
  else for (const name in value) bytes += estimateBytes(value[name as never], depth + 1);
  return bytes;
}

/** A query whose result is counted in the buffer budget until it is encoded. */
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
    return onReply(prepareReply({ refused: createRefusal('REFUSAL_OVERLOADED', detail) }), holder);
  }
  const reply = await execute(deadlineMs - system.now());
  holder.resize(reply.sizeBytes);
  onReply(reply, holder);
}
