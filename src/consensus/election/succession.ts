import { parseTransferReason } from '../../common/events/transfer-reason.ts';
import type { Replica } from '../state/replica.ts';
import type { AnnouncedTransfer } from '../state/replica-state.ts';
import { emit, type StepContext } from '../state/step-context.ts';
import type { Fact, MonotonicMs, NodeId } from '../state/types.ts';

/* Every server remembers how leaderships ended, because any voter may lead next. */

/** Each failure after the first multiplies the wait before a hand-over to that server. */
const backoffFactor = 4;
const failureCountMax = 5;
/** Failures are forgotten after this many election timeouts without one. */
const memoryElectionTimeouts = 7200;

/** Remembers the transfer that the leader's fact announces, if any. */
export function observeTransfer({ succession }: Replica, fact: Fact): void {
  if (fact.transferee === undefined || fact.term < (succession.announced?.term ?? 0)) return;
  succession.announced = {
    term: fact.term,
    from: fact.owner,
    to: fact.transferee,
    reason: parseTransferReason(fact.transferReason),
    relievedLeader: fact.relievedLeader,
  };
}

/** Returns the transfer that has chosen the current leader, or undefined after an election. */
export function findCompletedTransfer(replica: Replica): AnnouncedTransfer | undefined {
  const { announced } = replica.succession;
  return announced?.term === replica.term - 1 && announced.to === replica.leader
    ? announced
    : undefined;
}

/** Records the leader of the current term, and reports a transfer to it. */
export function recordSuccession(replica: Replica, step: StepContext, leader: NodeId): void {
  const { succession, term } = replica;
  const { lastLeader = leader } = succession;
  succession.lastLeader = leader;
  if (lastLeader === leader) return;
  const transfer = findCompletedTransfer(replica);
  if (transfer?.reason !== 'requested' && transfer?.reason !== 'priority')
    recordFailure(replica, lastLeader, step.now);
  if (transfer === undefined) return;
  const { from, to, reason } = transfer;
  emit(step, { type: 'transferCompleted', term, from, to, reason });
}

/** Records that a peer has lost the leadership, or has failed to take it over. */
export function recordFailure(replica: Replica, id: NodeId, now: MonotonicMs): void {
  const peer = replica.peers.get(id);
  const count = Math.min(failureCountMax, countFailures(replica, id, now) + 1);
  if (peer !== undefined) peer.leaderFailures = { count, lastAt: now };
}

/** Returns how many times longer than usual a peer must qualify before a hand-over. */
export const getBackoff = (replica: Replica, id: NodeId, now: MonotonicMs): number =>
  backoffFactor ** Math.max(0, countFailures(replica, id, now) - 1);

function countFailures(replica: Replica, id: NodeId, now: MonotonicMs): number {
  const failures = replica.peers.get(id)?.leaderFailures;
  const memoryMs = memoryElectionTimeouts * replica.configuredTimings.electionTimeoutMs;
  return failures !== undefined && now - failures.lastAt < memoryMs ? failures.count : 0;
}
