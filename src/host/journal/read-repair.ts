import type { Timers } from '../core/environment.ts';
import type { ConsistencyOptions } from '../core/read-barrier.ts';
import type { ReadRejection } from '../core/rejection.ts';
import { waitAtMost } from '../core/wait-at-most.ts';
import type { JournalRepair } from './journal-repair.ts';

/* A page can span damage on every server, although each of its entries has an intact copy. */

/** After this time, the client tries another server. */
const repairWaitMaxMs = 500;

export type RepairServices = {
  readonly timers: Timers;
  readonly journalRepair: Pick<JournalRepair, 'hasNewGaps' | 'run'>;
};

type Refusal = { readonly answer: undefined; readonly refused: ReadRejection };

export const isUnreadable = (reply: object): reply is Refusal =>
  (reply as Partial<Refusal>).refused?.reason === 'unreadable';

/** Repeats a read that has met damage. Returns `refusal` if the peers have already been asked in vain. */
export async function serveAfterRepair<Reply extends object>(
  { timers, journalRepair }: RepairServices,
  { consistency, minIndex }: Pick<ConsistencyOptions, 'consistency'> & { minIndex: number },
  refusal: Refusal,
  serve: () => Promise<Reply>,
): Promise<Reply | Refusal> {
  if (!journalRepair.hasNewGaps) return refusal;
  await waitAtMost(timers, repairWaitMaxMs, journalRepair.run());
  const reply = await serve();
  // A client asks a server again that is `tooStale`. If that is the leader, it asks no other.
  const standsInForLeader = consistency === 'local' && minIndex > 0;
  if (!isUnreadable(reply) || !standsInForLeader || !journalRepair.hasNewGaps) return reply;
  const detail = `${reply.refused.detail}; the server is fetching it from its peers`;
  return { answer: undefined, refused: { reason: 'tooStale', detail } };
}
