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

/** Returns when the host must deliver the next `tick` event. */
export function nextDeadline(replica: Replica): MonotonicMs {
  const { heartbeatDeadline, election, leases } = replica;
  return Math.min(
    heartbeatDeadline,
    nextNewsDeadline(replica),
    mayCampaign(replica) ? election.deadline : Number.POSITIVE_INFINITY,
    // Deferred entries can commit as soon as the previous leader's lease ends.
    (replica.role === 'leader' ? leases.deferCommitUntil : undefined) ?? Number.POSITIVE_INFINITY,
  ) as MonotonicMs;
}

const mayCampaign = (replica: Replica): boolean =>
  replica.role !== 'leader' && !replica.disk.isStalled && mayVote(replica);

/** Runs the heartbeat and election timers if they are due. */
export function onTick(replica: Replica, turn: Turn): void {
  distrustLateTimer(replica, turn);
  if (turn.now >= replica.heartbeatDeadline) beat(replica, turn);
  if (mayCampaign(replica) && turn.now >= replica.election.deadline) startPreVote(replica, turn);
}

/**
 * Postpones the election deadline after a process pause. The leader's messages may be queued behind
 * this tick, so the silence does not show that it failed.
 */
function distrustLateTimer(replica: Replica, turn: Turn): void {
  const { electionTimeoutMs, heartbeatIntervalMs } = replica.timings;
  const lateMs = turn.now - replica.heartbeatDeadline;
  if (lateMs < electionTimeoutMs / 4) return;
  const readingTimeMs = Math.min(lateMs, 2 * heartbeatIntervalMs);
  const earliest = later(turn.now, readingTimeMs);
  if (replica.election.deadline < earliest) replica.election.deadline = earliest;
}

/** Sends heartbeats and does the other work that is due once per heartbeat interval. */
function beat(replica: Replica, turn: Turn): void {
  replica.heartbeatDeadline = later(turn.now, replica.timings.heartbeatIntervalMs);
  watchDisk(replica, turn);
  tryToFound(replica, turn);
  considerDeparture(replica, turn);
  forgetSilentNewcomers(replica, turn.now);
  forgetLongerLease(replica, turn);
  considerHopelessness(replica, turn);
  noteCommit(replica, turn);
  // A fresh server's fact rarely changes. Republish it so that the leader sees that it is alive.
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
  // A single server sends no messages, but its host still reads the published fact.
  if (replica.peers.size === 0) publish(replica, turn.now);
  if (replica.role === 'preCandidate' || replica.role === 'candidate') {
    requestVotes(replica, turn);
  }
  replica.pulling.lastAtBeats = [replica.pulling.lastAtBeats[1], lastPosition(replica.log)];
  reviewSource(replica, turn);
  keepPullAlive(replica, turn);
}

/**
 * Marks the disk as stalled while a write takes over half an election timeout. A stalled leader
 * starts no rounds.
 */
function watchDisk(replica: Replica, turn: Turn): void {
  const oldest = replica.disk.unpersisted[0];
  const patienceMs = replica.timings.electionTimeoutMs / 2;
  const isStalled = oldest !== undefined && turn.now - oldest.appendedAt > patienceMs;
  if (isStalled === replica.disk.isStalled) return;
  replica.disk.isStalled = isStalled;
  tell(turn, { type: isStalled ? 'diskStalled' : 'diskRecovered' });
}
