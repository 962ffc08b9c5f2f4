import { recordOldLeaseEnd } from '../reads/leader-lease.ts';
import type { Replica } from '../state/replica.ts';
import { emit, respond, type StepContext } from '../state/step-context.ts';
import { restartElectionTimer } from '../state/time.ts';
import type { Term } from '../state/types.ts';

/**
 * Steps down and adopts `term` if it is higher than ours. The term is persisted before any message
 * is sent in it (safety rule 2). A server that lost the term in a crash could follow the old leader
 * again after helping to elect its successor.
 */
export function observeTerm(replica: Replica, step: StepContext, term: Term): void {
  if (term <= replica.term) return;
  becomeFollower(replica, step, 'newerTerm');
  recordOldLeaseEnd(replica);
  replica.term = term;
  replica.vote = undefined;
  replica.leader = undefined;
  replica.election.preVote = undefined;
  step.effects.push({ type: 'persistVote', term, vote: undefined });
  restartElectionTimer(replica, step.now);
}

/** Why a leader steps down. `fruitless` means that replication stalled (see stalled-leader.ts). */
type StepDownReason = 'newerTerm' | 'noQuorum' | 'fruitless' | 'recovering' | 'diverged';

/** Becomes a follower in the current term, ending any candidacy or leadership. */
export function becomeFollower(
  replica: Replica,
  step: StepContext,
  reason: StepDownReason | 'anotherLeader' | 'newerConfig',
): void {
  const { role, term } = replica;
  if (role === 'candidate' && reason !== 'noQuorum' && reason !== 'fruitless') {
    emit(step, { type: 'electionLost', term, reason });
  }
  const isStepDown = reason !== 'anotherLeader' && reason !== 'newerConfig';
  if (role === 'leader' && isStepDown) stepDown(replica, step, reason);
  if (replica.role !== 'fresh') replica.role = 'follower';
  replica.election.tally.clear();
}

function stepDown(replica: Replica, step: StepContext, reason: StepDownReason): void {
  const { reads = [], transfer, memberRequests = [] } = replica.leadership ?? {};
  replica.leadership = undefined;
  replica.leader = undefined;
  restartElectionTimer(replica, step.now);
  const hasTransferred = transfer?.isAnnounced === true && reason === 'newerTerm';
  const transferee = hasTransferred ? transfer.to : undefined;
  emit(step, {
    type: 'steppedDown',
    term: replica.term,
    reason: transferee ? 'transferred' : reason,
  });
  if (transfer?.id !== undefined) {
    const problem = 'the leader stepped down before the transfer completed';
    const refusal = { type: 'refused', reason: 'noTransfer', problem } as const;
    respond(step, transfer.id, hasTransferred ? { type: 'transferred' } : refusal);
  }
  for (const { id } of memberRequests) {
    respond(step, id, { type: 'refused', reason: 'deposed', leader: transferee });
  }
  for (const { id } of reads) {
    respond(step, id, { type: 'refused', reason: 'notLeader', leader: transferee });
  }
  step.effects.push({ type: 'deposed', leader: transferee });
}
