import type { Replica } from '../state/replica.ts';
import type { LogIndex, MonotonicMs } from '../state/types.ts';

/*
 * Decides whether this server is *replaying*: its applied state is too far behind to serve. This is
 * the one definition of readiness, which the server gossips. Entries differ too much in cost to
 * count them, so the server chases the leader in rounds, and measures how long each takes (Raft
 * dissertation §4.2.1).
 */

/** A follower starts replaying when a round takes this many election timeouts. One ends it. */
const lagElectionTimeoutsMax = 2;

/** Marks the server as replaying until it has caught up with a leader. */
export function startReplay({ replay }: Replica): void {
  replay.isReplaying = true;
  replay.target = undefined;
}

export function advanceReplay(replica: Replica, now: MonotonicMs): void {
  const { replay, appliedIndex, timings, role } = replica;
  // A leader that is ready stays so. Its writes wait behind a long entry, and need no refusal.
  if (role === 'leader' && !replay.isReplaying) {
    replay.target = undefined;
    return;
  }
  if (replay.target !== undefined) {
    const elapsedTimeouts = (now - replay.target.setAt) / timings.electionTimeoutMs;
    if (appliedIndex < replay.target.index) {
      replay.isReplaying ||= elapsedTimeouts > lagElectionTimeoutsMax;
      return;
    }
    if (elapsedTimeouts <= 1) replay.isReplaying = false;
    replay.target = undefined;
  }
  const index = findTargetIndex(replica);
  if (index === undefined) return;
  if (index <= appliedIndex) replay.isReplaying = false;
  else replay.target = { index, setAt: now };
}

/** Compares with the leader's applied index, so that an entry that is slow everywhere is no lag. */
function findTargetIndex({ role, leader, facts, commit, term }: Replica): LogIndex | undefined {
  // Until an entry of its term commits, a leader's commit index may lag behind an earlier leader's.
  if (role === 'leader') return commit.term === term ? commit.index : undefined;
  const fact = leader === undefined ? undefined : facts.get(leader)?.fact;
  if (fact?.commit.term !== term) return undefined;
  return fact.isReplaying ? fact.commit.index : fact.applied;
}
