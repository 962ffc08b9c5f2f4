import { leaveTerm } from '../reads/leader-lease.ts';
import type { Replica } from '../state/replica.ts';
import { answer, type Turn, tell } from '../state/step-context.ts';
import { restartElectionTimer } from '../state/time.ts';
import type { Term } from '../state/types.ts';

/**
 * Steps down and adopts `term` if it is higher than ours. The term is persisted before any message
 * is sent in it (rule 2). A server that lost the term in a crash could follow the old leader again
 * after helping to elect its successor.
 */
export function observeTerm(replica: Replica, turn: Turn, term: Term): void {
  if (term <= replica.term) return;
  becomeFollower(replica, turn, 'newerTerm');
  leaveTerm(replica);
  replica.term = term;
  replica.vote = undefined;
  replica.leader = undefined;
  replica.election.support = undefined;
  turn.effects.push({ type: 'persistVote', term, vote: undefined });
  restartElectionTimer(replica, turn.now);
}

/** Why a leader steps down. `fruitless` means that replication stalled (see stalled-leader.ts). */
type Resignation = 'newerTerm' | 'noQuorum' | 'fruitless' | 'recovering';

/** Becomes a follower in the current term, ending any candidacy or leadership. */
export function becomeFollower(
  replica: Replica,
  turn: Turn,
  reason: Resignation | 'anotherLeader' | 'newerConfig',
): void {
  const { role, term } = replica;
  if (role === 'candidate' && reason !== 'noQuorum' && reason !== 'fruitless') {
    tell(turn, { type: 'electionLost', term, reason });
  }
  const isResignation = reason !== 'anotherLeader' && reason !== 'newerConfig';
  if (role === 'leader' && isResignation) resign(replica, turn, reason);
  if (replica.role !== 'fresh') replica.role = 'follower';
  replica.election.tally.clear();
}

function resign(replica: Replica, turn: Turn, reason: Resignation): void {
  const { reads = [], transfer, memberRequests = [] } = replica.leadership ?? {};
  replica.leadership = undefined;
  replica.leader = undefined;
  restartElectionTimer(replica, turn.now);
  const hasTransferred = transfer?.isNamed === true && reason === 'newerTerm';
  const transferee = hasTransferred ? transfer.to : undefined;
  tell(turn, {
    type: 'steppedDown',
    term: replica.term,
    reason: transferee ? 'transferred' : reason,
  });
  if (transfer?.id !== undefined) {
    const problem = 'the leader stepped down before the transfer completed';
    const missed = { type: 'refused', reason: 'noTransfer', problem } as const;
    answer(turn, transfer.id, hasTransferred ? { type: 'transferred' } : missed);
  }
  for (const { id } of memberRequests) {
    answer(turn, id, { type: 'refused', reason: 'deposed', leader: transferee });
  }
  for (const { id } of reads) {
    answer(turn, id, { type: 'refused', reason: 'notLeader', leader: transferee });
  }
  turn.effects.push({ type: 'deposed', leader: transferee });
}
