import { mebibyte } from '../common/types.ts';
import { requestVotes, startPreVote } from './election/election.ts';
import { abandonExpiredTransfer } from './election/leadership-transfer.ts';
import { expirePreVote } from './election/pre-vote.ts';
import { checkQuorum, startRound } from './election/rounds.ts';
import { stepDownIfStalled } from './election/stalled-leader.ts';
import { expireJoinerFacts, publishOwnFact } from './gossip/gossip.ts';
import { probeContacts } from './gossip/heartbeat.ts';
import { takeProbeTurn, updateLocalHealth } from './gossip/local-health.ts';
import { tryBootstrap } from './membership/bootstrap.ts';
import { advanceRemoval } from './membership/removal.ts';
import { shrinkPersistedLease } from './reads/leader-lease.ts';
import { detectMajorityLoss, saveCommitIfDue } from './recovery/log-loss.ts';
import { keepPullAlive } from './replication/pull-entries.ts';
import { nextBatchDeadline } from './replication/serve-entries.ts';
import { reevaluateSource } from './replication/sync-source.ts';
import { lastPosition } from './state/log.ts';
import { mayLead, type Replica } from './state/replica.ts';
import { emit, type StepContext } from './state/step-context.ts';
import { addMs } from './state/time.ts';
import type { MonotonicMs } from './state/types.ts';

/** Returns when the host must deliver the next `tick` event. */
export function nextDeadline(replica: Replica): MonotonicMs {
  const { heartbeatDeadline, election, leases } = replica;
  return Math.min(
    heartbeatDeadline,
    nextBatchDeadline(replica),
    replica.reportHeldUntil ?? Number.POSITIVE_INFINITY,
    mayCampaign(replica) ? election.deadline : Number.POSITIVE_INFINITY,
    // Deferred entries can commit as soon as the previous leader's lease ends.
    (replica.role === 'leader' ? leases.deferCommitUntil : undefined) ?? Number.POSITIVE_INFINITY,
  ) as MonotonicMs;
}

const mayCampaign = (replica: Replica): boolean =>
  replica.role !== 'leader' && !replica.disk.isStalled && mayLead(replica);

/** Runs the heartbeat and election timers if they are due. */
export function onTick(replica: Replica, step: StepContext): void {
  if (step.now >= replica.heartbeatDeadline) updateLocalHealth(replica, step.now);
  deferElectionAfterPause(replica, step);
  accountForPause(replica, step);
  if (step.now >= replica.heartbeatDeadline) onHeartbeatTimer(replica, step);
  if (mayCampaign(replica) && step.now >= replica.election.deadline) startPreVote(replica, step);
}

/**
 * Postpones the election deadline after a process pause. The leader's messages may be queued behind
 * this tick, so the silence does not show that it failed.
 */
function deferElectionAfterPause(replica: Replica, step: StepContext): void {
  const { electionTimeoutMs, heartbeatIntervalMs } = replica.timings;
  const tickDelayMs = step.now - replica.heartbeatDeadline;
  if (tickDelayMs < electionTimeoutMs / 4) return;
  const graceMs = Math.min(tickDelayMs, 2 * heartbeatIntervalMs);
  const earliestDeadline = addMs(step.now, graceMs);
  if (replica.election.deadline < earliestDeadline) replica.election.deadline = earliestDeadline;
}

/**
 * Reports a long pause of the process, and leaves every pause out of the age of pending writes. A
 * process that is paused or busy can neither issue a write nor notice its completion, so that time
 * says nothing about the disk.
 */
function accountForPause(replica: Replica, step: StepContext): void {
  const { heartbeatDeadline, bootedAt, timings, disk } = replica;
  const tickDelayMs = step.now - heartbeatDeadline;
  // The ordinary inaccuracy of timers must not delay the detection of a stalled disk.
  if (tickDelayMs <= timings.heartbeatIntervalMs / 4) return;
  for (const write of disk.unpersisted)
    write.appendedAt = Math.min(step.now, write.appendedAt + tickDelayMs) as MonotonicMs;
  // The first tick waits for the rest of the server to start.
  if (tickDelayMs >= timings.electionTimeoutMs / 2 && heartbeatDeadline > bootedAt)
    emit(step, { type: 'processPaused', durationMs: Math.round(tickDelayMs) });
}

/** Sends heartbeats and does the other work that is due once per heartbeat interval. */
function onHeartbeatTimer(replica: Replica, step: StepContext): void {
  replica.heartbeatDeadline = addMs(step.now, replica.timings.heartbeatIntervalMs);
  detectDiskStall(replica, step);
  tryBootstrap(replica, step);
  advanceRemoval(replica, step);
  expireJoinerFacts(replica, step.now);
  shrinkPersistedLease(replica, step);
  detectMajorityLoss(replica, step);
  saveCommitIfDue(replica, step);
  // The state of a server waiting to join rarely changes. Gossip it anyway, so that the leader
  // knows that the server is alive.
  if (replica.role === 'fresh') replica.ownFact.mustRepublish = true;
  if (replica.role === 'leader') checkQuorum(replica, step);
  if (replica.role === 'leader') stepDownIfStalled(replica, step);
  if (replica.role === 'leader') abandonExpiredTransfer(replica, step);
  if (replica.leadership !== undefined) replica.leadership.catchUpIndex = replica.commit.index;
  if (replica.role === 'leader' && startRound(replica, step)) emit(step, { type: 'roundStarted' });
  expirePreVote(replica, step.now);
  const isProbeTurn = takeProbeTurn(replica, step.now);
  if (isProbeTurn) probeContacts(replica, step);
  // Our gossiped state is normally refreshed when a message is sent. A single-server cluster sends
  // none, but local callers still read that state.
  if (replica.peers.size === 0) publishOwnFact(replica, step.now);
  if (isProbeTurn && (replica.role === 'preCandidate' || replica.role === 'candidate')) {
    requestVotes(replica, step);
  }
  replica.pulling.lastAtHeartbeats = [
    replica.pulling.lastAtHeartbeats[1],
    lastPosition(replica.log),
  ];
  reevaluateSource(replica, step);
  keepPullAlive(replica, step);
}

const writeMsPerMebibyte = 100;

/**
 * Marks the disk as stalled while a write takes over half an election timeout, or longer if it is
 * large. A leader with a stalled disk starts no heartbeat rounds, so that followers replace it.
 */
function detectDiskStall(replica: Replica, step: StepContext): void {
  const { unpersisted } = replica.disk;
  const [oldestWrite] = unpersisted;
  // The oldest append may be written together with any other. Their sum would grow during a stall.
  const largestBytes = unpersisted.reduce((max, { bytes }) => Math.max(max, bytes), 0);
  const transferMs = writeMsPerMebibyte * Math.floor(largestBytes / mebibyte);
  const timeoutMs = replica.timings.electionTimeoutMs / 2 + transferMs;
  const isStalled = oldestWrite !== undefined && step.now - oldestWrite.appendedAt > timeoutMs;
  if (isStalled === replica.disk.isStalled) return;
  replica.disk.isStalled = isStalled;
  emit(step, { type: isStalled ? 'diskStalled' : 'diskRecovered' });
}
