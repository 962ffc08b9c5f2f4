import { requestVotes, startPreVote } from './election/election.ts';
import { abandonTransfer } from './election/leadership-transfer.ts';
import { expireSupport } from './election/pre-vote.ts';
import { checkQuorum, startRound } from './election/rounds.ts';
import { considerGivingUp } from './election/stalled-leader.ts';
import { forgetSilentNewcomers, publish } from './gossip/gossip.ts';
import { greet, reach } from './gossip/heartbeat.ts';
import { tryToFound } from './membership/bootstrap.ts';
import { considerDeparture } from './membership/removal.ts';
import { forgetLongerLease } from './reads/leader-lease.ts';
import { considerHopelessness, noteCommit } from './recovery/log-loss.ts';
import { keepPullAlive } from './replication/pull-entries.ts';
import { nextNewsDeadline } from './replication/serve-entries.ts';
import { reviewSource } from './replication/sync-source.ts';
import { lastPosition } from './state/log.ts';
import { isLinkUp, mayVote, type Replica } from './state/replica.ts';
import { type Turn, tell } from './state/step-context.ts';
import { later } from './state/time.ts';
import type { MonotonicMs } from './state/types.ts';

/** When `tick` is due next. */
export function nextDeadline(replica: Replica): MonotonicMs {
  const { heartbeatDeadline, election, leases } = replica;
  return Math.min(
    heartbeatDeadline,
    nextNewsDeadline(replica),
    mayCampaign(replica) ? election.deadline : Number.POSITIVE_INFINITY,
    // The end of an older leader's lease: what waits for it is committed then.
    (replica.role === 'leader' ? leases.deferCommitUntil : undefined) ?? Number.POSITIVE_INFINITY,
  ) as MonotonicMs;
}

const mayCampaign = (replica: Replica): boolean =>
  replica.role !== 'leader' && !replica.disk.isStalled && mayVote(replica);

/** Every deadline of a replica, in one list. */
export function onTick(replica: Replica, turn: Turn): void {
  distrustLateTimer(replica, turn);
  if (turn.now >= replica.heartbeatDeadline) beat(replica, turn);
  if (mayCampaign(replica) && turn.now >= replica.election.deadline) startPreVote(replica, turn);
}

/**
 * A server that was paused must not conclude that the others were silent: their messages may lie
 * unread behind this very tick.
 */
function distrustLateTimer(replica: Replica, turn: Turn): void {
  const { electionTimeoutMs, heartbeatIntervalMs } = replica.timings;
  const lateMs = turn.now - replica.heartbeatDeadline;
  if (lateMs < electionTimeoutMs / 4) return;
  const readingTimeMs = Math.min(lateMs, 2 * heartbeatIntervalMs);
  const earliest = later(turn.now, readingTimeMs);
  if (replica.election.deadline < earliest) replica.election.deadline = earliest;
}

/** What happens once per heartbeat interval. */
function beat(replica: Replica, turn: Turn): void {
  replica.heartbeatDeadline = later(turn.now, replica.timings.heartbeatIntervalMs);
  watchDisk(replica, turn);
  tryToFound(replica, turn);
  considerDeparture(replica, turn);
  forgetSilentNewcomers(replica, turn.now);
  forgetLongerLease(replica, turn);
  considerHopelessness(replica, turn);
  noteCommit(replica, turn);
  // Nothing changes at a server that waits: whoever may add it must hear that it is still there.
  if (replica.role === 'fresh') replica.ownFact.mustRenew = true;
  if (replica.role === 'leader') checkQuorum(replica, turn);
  if (replica.role === 'leader') considerGivingUp(replica, turn);
  if (replica.role === 'leader') abandonTransfer(replica, turn);
  if (replica.leadership !== undefined) replica.leadership.catchUpIndex = replica.commit.index;
  if (replica.role === 'leader' && startRound(replica, turn)) tell(turn, { type: 'roundStarted' });
  expireSupport(replica, turn.now);
  for (const peer of replica.peers.values()) {
    if (!isLinkUp(replica, peer.id, turn.now)) reach(turn, peer, false);
    greet(turn, peer.id);
  }
  // Whoever is alone tells nobody; but hosts go by what is said, their own included.
  if (replica.peers.size === 0) publish(replica, turn.now);
  if (replica.role === 'preCandidate' || replica.role === 'candidate') {
    requestVotes(replica, turn);
  }
  replica.pulling.lastAtBeats = [replica.pulling.lastAtBeats[1], lastPosition(replica.log)];
  reviewSource(replica, turn);
  keepPullAlive(replica, turn);
}

/** A disk that does not finish is as bad as one that fails: leaders stop their rounds over it. */
function watchDisk(replica: Replica, turn: Turn): void {
  const oldest = replica.disk.unpersisted[0];
  const patienceMs = replica.timings.electionTimeoutMs / 2;
  const isStalled = oldest !== undefined && turn.now - oldest.appendedAt > patienceMs;
  if (isStalled === replica.disk.isStalled) return;
  replica.disk.isStalled = isStalled;
  tell(turn, { type: isStalled ? 'diskStalled' : 'diskRecovered' });
}
