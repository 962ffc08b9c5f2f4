import { positionAt } from '../state/log.ts';
import type { Replica } from '../state/replica.ts';
import { answer, type Turn } from '../state/step-context.ts';
import type { Event, Proposal, RefusalReason } from '../state/types.ts';
import { appendOwn } from './append.ts';
import { stampOf } from './timestamps.ts';

type Propose = Extract<Event, { type: 'propose' }>;

/**
 * Appends proposals and responds with their log positions. Clients are acknowledged later, on
 * commit.
 */
export function onPropose(replica: Replica, turn: Turn, { proposals, wallMs }: Propose): void {
  const reason = refusalOf(replica, proposals);
  if (reason !== undefined) {
    const { leader } = replica;
    for (const { id } of proposals) answer(turn, id, { type: 'refused', reason, leader });
    return;
  }
  const firstIndex = replica.log.lastIndex + 1;
  const contents = proposals.map(({ payload }) => ({ kind: 'command' as const, payload }));
  appendOwn(replica, turn, contents, stampOf(replica, turn.now, wallMs));
  proposals.forEach(({ id }, place) => {
    const position = positionAt(replica.log, firstIndex + place);
    answer(turn, id, { type: 'appended', position });
  });
}

/**
 * Returns why the proposals must be refused, if at all. The backpressure limit bounds the backlog,
 * not the entry size, so an oversized proposal is accepted when the backlog is empty.
 */
function refusalOf(replica: Replica, proposals: readonly Proposal[]): RefusalReason | undefined {
  const { leadership, limits } = replica;
  if (leadership === undefined) return 'notLeader';
  if (leadership.transfer !== undefined) return 'transferring';
  if (leadership.uncommittedBytes === 0) return undefined;
  const bytes = proposals.reduce((sum, { payload }) => sum + payload.length, 0);
  const total = leadership.uncommittedBytes + bytes;
  return total > limits.uncommittedMaxBytes ? 'overloaded' : undefined;
}
