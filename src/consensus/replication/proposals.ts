import { positionAt } from '../state/log.ts';
import type { Replica } from '../state/replica.ts';
import { respond, type StepContext } from '../state/step-context.ts';
import type { Event, RefusalReason } from '../state/types.ts';
import { appendAsLeader } from './append.ts';
import { assignTimestamp, stepTimestamps } from './timestamps.ts';

type ProposeEvent = Extract<Event, { type: 'propose' }>;

/**
 * Appends proposals and responds with their log positions. Clients are acknowledged later, on
 * commit.
 */
export function onPropose(
  replica: Replica,
  step: StepContext,
  { proposals, wallMs, stepMs }: ProposeEvent,
): void {
  const refusalReason = checkProposals(replica);
  if (refusalReason !== undefined) {
    const { leader } = replica;
    for (const { id } of proposals)
      respond(step, id, { type: 'refused', reason: refusalReason, leader });
    return;
  }
  const firstIndex = replica.log.lastIndex + 1;
  const entryContents = proposals.map(({ payload }) => ({ kind: 'command' as const, payload }));
  if (stepMs !== undefined) stepTimestamps(replica, { index: firstIndex, stepMs });
  appendAsLeader(replica, step, entryContents, assignTimestamp(replica, step.now, wallMs));
  proposals.forEach(({ id }, offset) => {
    const position = positionAt(replica.log, firstIndex + offset);
    respond(step, id, { type: 'appended', position });
  });
}

/**
 * Returns why proposals must be refused, if at all. Their size does not count, because a stream of
 * small ones would keep a large one out. The backlog can therefore exceed its limit by one batch.
 */
function checkProposals({ leadership, limits }: Replica): RefusalReason | undefined {
  if (leadership === undefined) return 'notLeader';
  if (leadership.transfer !== undefined) return 'transferring';
  return leadership.uncommittedBytes >= limits.uncommittedMaxBytes ? 'overloaded' : undefined;
}
