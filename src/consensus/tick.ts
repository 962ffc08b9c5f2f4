import { requestVotes, reviewPreVote, startPreVote } from './election/election.ts';
import { considerHandOver } from './election/hand-over.ts';
import { abandonExpiredTransfer } from './election/leadership-transfer.ts';
import { checkQuorum, startRound } from './election/rounds.ts';
import {
  excuseLeaderPause,
  isWithholdingRounds,
  stepDownIfStalled,
} from './election/stalled-leader.ts';
import { adaptElectionTimeout } from './gossip/adaptive-timeout.ts';
import { sampleDelay } from './gossip/delay.ts';
import { checkDisk, excusePause } from './gossip/disk-health.ts';
import { expireJoinerFacts, publishOwnFact } from './gossip/gossip.ts';
import { probeContacts } from './gossip/heartbeat.ts';
import { measureLatenessMs, recordLateness, takeProbeTurn } from './gossip/local-health.ts';
import { tryBootstrap } from './membership/bootstrap.ts';
import { advanceRemoval } from './membership/removal.ts';
import { shrinkPersistedLease } from './reads/leader-lease.ts';
import { detectMajorityLoss, saveCommitIfDue } from './recovery/log-loss.ts';
import { nextApplyDeadline } from './replication/apply.ts';
import { keepPullAlive } from './replication/pull-entries.ts';
import { nextBatchDeadline } from './replication/serve-entries.ts';
import { reevaluateSource } from './replication/sync-source.ts';
import { lastPosition } from './state/log.ts';
import { mayCampaign, type Replica } from './state/replica.ts';
import { emit, type StepContext } from './state/step-context.ts';
import { addMs } from './state/time.ts';
import type { MonotonicMs } from './state/types.ts';

/** Returns when the host must deliver the next `tick` event. */
export function nextDeadline(replica: Replica): MonotonicMs {
  const { heartbeatDeadline, election, leases } = replica;
  return Math.min(
    heartbeatDeadline,
    nextBatchDeadline(replica),
    nextApplyDeadline(replica),
    replica.reportHeldUntil ?? Number.POSITIVE_INFINITY,
    mayCampaign(replica) ? election.deadline : Number.POSITIVE_INFINITY,
    // Deferred entries can commit as soon as the previous leader's lease ends.
    (replica.role === 'leader' ? leases.deferCommitUntil : undefined) ?? Number.POSITIVE_INFINITY,
  ) as MonotonicMs;
}

/** Runs the heartbeat and election timers if they are due. */
export function onTick(replica: Replica, step: StepContext): void {
  if (step.now >= replica.heartbeatDeadline) onHeartbeatTimer(replica, step);
  if (mayCampaign(replica) && step.now >= replica.election.deadline) startPreVote(replica, step);
}

/** Keeps the lateness of the heartbeat timer from being blamed on the disk or on other servers. */
function accountForPause(replica: Replica, step: StepContext): void {
  const { electionTimeoutMs, heartbeatIntervalMs } = replica.configuredTimings;
  const lateMs = measureLatenessMs(replica, step.now);
  recordLateness(replica, lateMs);
  adaptElectionTimeout(replica, step.now);
  excusePause(replica, lateMs, step.now);
  if (lateMs < electionTimeoutMs / 4) return;
  excuseLeaderPause(replica, lateMs, step.now);
  // The leader's messages may be queued behind this tick, so the silence does not show that it failed.
  const earliestDeadline = addMs(step.now, Math.min(lateMs, 2 * heartbeatIntervalMs));
  if (replica.election.deadline < earliestDeadline) replica.election.deadline = earliestDeadline;
  if (lateMs >= electionTimeoutMs / 2)
    emit(step, { type: 'processPaused', durationMs: Math.round(lateMs) });
}

/** Sends heartbeats and does the other work that is due once per heartbeat interval. */
function onHeartbeatTimer(replica: Replica, step: StepContext): void {
  accountForPause(replica, step);
  sampleDelay(replica, step.now);
  replica.heartbeatDeadline = addMs(step.now, replica.timings.heartbeatIntervalMs);
  checkDisk(replica, step);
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
  considerHandOver(replica, step);
  if (replica.leadership !== undefined) replica.leadership.catchUpIndex = replica.commit.index;
  const isRoundDue = replica.role === 'leader' && !isWithholdingRounds(replica, step.now);
  if (isRoundDue && startRound(replica, step)) emit(step, { type: 'roundStarted' });
  reviewPreVote(replica, step);
  const isProbeTurn = takeProbeTurn(replica, step.now);
  if (isProbeTurn) probeContacts(replica, step);
  // Our gossiped state is normally refreshed when a message is sent. A single-server cluster sends
  // none, but local callers still read that state.
  if (replica.peers.size === 0) publishOwnFact(replica, step.now);
  if (isProbeTurn && (replica.role === 'preCandidate' || replica.role === 'candidate')) {
    requestVotes(replica, step, { isRepeated: true });
  }
  replica.pulling.lastAtHeartbeats = [
    replica.pulling.lastAtHeartbeats[1],
    lastPosition(replica.log),
  ];
  reevaluateSource(replica, step);
  keepPullAlive(replica, step);
}
