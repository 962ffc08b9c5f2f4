import { livingVoters } from '../state/live-voters.ts';
import { isQuorum } from '../state/quorum.ts';
import { isLinkUp, type Replica } from '../state/replica.ts';
import type { Turn } from '../state/step-context.ts';
import { later } from '../state/time.ts';
import type { Fact, MonotonicMs, NodeId } from '../state/types.ts';
import { becomeFollower } from './roles.ts';

/** Of one large entry on a slow link nothing is seen before all of it has arrived. */
const slowestBytesPerMs = 100;
/** A follower opens a stream, finds the common entry, gets a batch, and reports it. */
const roundTripsPerPull = 4;

/**
 * A leader whose rounds are heard, and whose entries reach nobody, would lead for ever and commit
 * nothing: where packets above a size are lost, heartbeats come through. It gives up, if the others
 * can do without it, and stands back for a while: its log is the longest, and it would win again.
 */
export function considerGivingUp(replica: Replica, turn: Turn): void {
  const { leadership, timings, leases, election } = replica;
  if (leadership === undefined) return;
  const others = livingVoters(replica, turn.now);
  // While a voter still catches up, what is new has to wait.
  const heldIndexes = others.reduce((sum, { durable }) => sum + durable.index, 0);
  const [oldest] = leadership.uncommitted;
  const isWaiting = oldest !== undefined && leases.deferCommitUntil === undefined;
  if (!isWaiting || heldIndexes !== leadership.heldIndexes) {
    leadership.heldIndexes = heldIndexes;
    leadership.progressAt = turn.now;
    return;
  }
  // What is written meanwhile may be on its way in the same batch.
  const batchBytes = Math.min(leadership.uncommittedBytes, replica.limits.batchMaxBytes);
  const patienceMs =
    timings.electionTimeoutMs +
    pullTimeMs(replica, others, turn.now) +
    Math.max(oldest.bytes, batchBytes) / slowestBytesPerMs;
  const isNeeded = !isQuorum(replica.config, new Set<NodeId>(others.map(({ owner }) => owner)));
  if (isNeeded || turn.now - leadership.progressAt <= patienceMs) return;
  becomeFollower(replica, turn, 'fruitless');
  election.deadline = later(turn.now, 2 * timings.electionTimeoutMs);
}

/**
 * What the farthest voter needs to pull anew: at most half an election timeout, and all of that if
 * it is heard only through others, for it has to find a detour.
 */
function pullTimeMs(replica: Replica, voters: readonly Fact[], now: MonotonicMs): number {
  const maxMs = replica.timings.electionTimeoutMs / 2;
  if (voters.some(({ owner }) => !isLinkUp(replica, owner, now))) return maxMs;
  const roundTripsMs = voters.map(({ owner }) => replica.peers.get(owner)?.roundTripMs ?? 0);
  return Math.min(maxMs, roundTripsPerPull * Math.max(0, ...roundTripsMs));
}
