import { positionAt } from '../state/log.ts';
import type { Replica } from '../state/replica.ts';
import { respond, type StepContext } from '../state/step-context.ts';
import type { Event, Proposal, RefusalReason } from '../state/types.ts';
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
  const refusalReason = checkProposals(replica, proposals);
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
 * Returns why the proposals must be refused, if at all. The backpressure limit bounds the backlog,
 * not the entry size, so an oversized proposal is accepted when the backlog is empty.
 */
function checkProposals(
  replica: Replica,
  proposals: readonly Proposal[],
): RefusalReason | undefined {
  const { leadership, limits } = replica;
  if (leadership === undefined) return 'notLeader';
  if (leadership.transfer !== undefined) return 'transferring';
  if (leadership.uncommittedBytes === 0) return undefined;
  const proposedBytes = proposals.reduce((sum, { payload }) => sum + payload.length, 0);
  const totalBytes = leadership.uncommittedBytes + proposedBytes;
  return totalBytes > limits.uncommittedMaxBytes ? 'overloaded' : undefined;
}
