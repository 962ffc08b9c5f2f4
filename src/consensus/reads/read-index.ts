import { assert } from '../../common/assert.ts';
import { confirmRounds, startRound } from '../election/rounds.ts';
import { broadcastHeartbeat } from '../gossip/heartbeat.ts';
import type { Replica } from '../state/replica.ts';
import { respond, type StepContext } from '../state/step-context.ts';

/** Limits pending reads. Further reads are refused and can be retried. */
const waitingReadsMax = 10_000;

/**
 * Queues a linearizable read (ReadIndex, Raft dissertation §6.4). The read waits until a quorum has
 * seen a heartbeat round started after it arrived, which proves that this server was still the
 * leader.
 */
export function onRead(replica: Replica, step: StepContext, id: number): void {
  const { leadership } = replica;
  if (leadership === undefined || leadership.reads.length >= waitingReadsMax) {
    respond(step, id, { type: 'refused', reason: 'notLeader', leader: replica.leader });
    return;
  }
  leadership.reads.push({ id, round: leadership.round + 1 });
}

/**
 * Starts a heartbeat round for pending reads unless one is in flight. Reads that arrive in the
 * meantime share the next round, so the message count does not grow with the number of reads.
 */
export function startReadRound(replica: Replica, step: StepContext): void {
  const { leadership } = replica;
  assert(leadership !== undefined, 'a server must be the leader to confirm linearizable reads');
  const needsNewRound = leadership.reads.some(({ round }) => round > leadership.round);
  if (!needsNewRound || leadership.confirmedRound < leadership.round) return;
  if (!startRound(replica, step)) return;
  replica.readRounds += 1;
  // A sole voter is its own quorum, and would otherwise send heartbeats for every read.
  confirmRounds(replica);
  if (leadership.confirmedRound < leadership.round) broadcastHeartbeat(replica, step);
}

/**
 * Releases pending reads once a quorum has confirmed our leadership for them and an entry of our
 * term is committed.
 */
export function releaseReads(replica: Replica, step: StepContext): void {
  const { leadership, commit, term } = replica;
  assert(leadership !== undefined, 'a server must be the leader to serve linearizable reads');
  // Until an entry of our term commits, our commit index may lag behind an earlier leader's.
  if (commit.term !== term) return;
  const isReadConfirmed = ({ round }: { round: number }): boolean =>
    round <= leadership.confirmedRound;
  for (const read of leadership.reads.filter(isReadConfirmed)) {
    respond(step, read.id, { type: 'readable', index: commit.index });
  }
  leadership.reads = leadership.reads.filter(read => !isReadConfirmed(read));
}
