import { broadcastHeartbeat } from '../gossip/heartbeat.ts';
import { lastPosition } from '../state/log.ts';
import { comparePositions, isSamePosition } from '../state/position.ts';
import { getVoters, isDesiredVoter } from '../state/quorum.ts';
import { getPeerTimeoutMs, isLinkUp, type Replica } from '../state/replica.ts';
import type { LeaderState, TransferPlan } from '../state/replica-state.ts';
import { emit, respond, type StepContext } from '../state/step-context.ts';
import { addMs } from '../state/time.ts';
import type { Event, Fact, MonotonicMs, NodeId } from '../state/types.ts';
import { compareLeaders } from './leader-ranking.ts';
import { startRound } from './rounds.ts';
import { recordFailure } from './succession.ts';

/**
 * The delay between automatic leadership transfer attempts, in election timeouts. Attempts are
 * spaced out because each one blocks writes.
 */
const transferRetryElectionTimeouts = 4;

type TransferLeadershipEvent = Extract<Event, { type: 'transferLeadership' }>;

/*
 * Leadership transfer (Raft dissertation §3.10). The leader stops accepting writes, waits until its
 * log is committed and durable on the transferee, and releases its lease. The transferee then
 * campaigns immediately and need not wait for the lease to expire.
 */

export function onTransferLeadership(
  replica: Replica,
  step: StepContext,
  { id, to, reason = 'requested' }: TransferLeadershipEvent,
): void {
  const { leadership, identity } = replica;
  const transferee = to ?? chooseTransferee(replica, step.now);
  const problem = findTransferProblem(replica, step.now, transferee);
  if (problem !== undefined) respond(step, id, { type: 'refused', reason: 'noTransfer', problem });
  else if (transferee === identity.id) respond(step, id, { type: 'transferred' });
  else if (transferee !== undefined && leadership !== undefined) {
    const relievedLeader = reason === 'requested' ? identity.id : undefined;
    startTransfer(leadership, step, { to: transferee, reason, relievedLeader }, id);
  }
}

export function startTransfer(
  leadership: LeaderState,
  step: StepContext,
  plan: TransferPlan,
  requestId?: number,
): void {
  leadership.transfer = { ...plan, id: requestId, startedAt: step.now, isAnnounced: false };
  emit(step, { type: 'transferStarted', to: plan.to, reason: plan.reason });
}

/** Transfers leadership because this leader is being removed or demoted. Rate-limited. */
export function transferBeforeRemoval(replica: Replica, step: StepContext): void {
  const { leadership, timings } = replica;
  if (leadership === undefined || leadership.transfer !== undefined) return;
  const transferee = chooseTransferee(replica, step.now);
  if (transferee === undefined || step.now < leadership.nextTransferAt) return;
  if (findTransferProblem(replica, step.now, transferee) !== undefined) return;
  leadership.nextTransferAt = addMs(
    step.now,
    transferRetryElectionTimeouts * timings.electionTimeoutMs,
  );
  startTransfer(leadership, step, { to: transferee, reason: 'removal' });
}

function findTransferProblem(
  replica: Replica,
  now: MonotonicMs,
  transferee: NodeId | undefined,
): string | undefined {
  const { leadership, identity, config } = replica;
  if (leadership === undefined) return 'this server is not the leader';
  if (leadership.transfer !== undefined)
    return `a transfer to ${leadership.transfer.to} is already in progress`;
  if (transferee === undefined) return 'no other voter can be reached';
  if (transferee === identity.id) return undefined;
  if (!getVoters(config).some(({ id }) => id === transferee)) return `${transferee} is not a voter`;
  if (replica.facts.get(transferee)?.fact.isRecovering === true) {
    return `${transferee} has lost part of its log and is still recovering`;
  }
  if (replica.facts.get(transferee)?.fact.divergedAt !== undefined)
    return `the state of ${transferee} differs from the majority's and is not repaired yet`;
  if (!isLinkUp(replica, transferee, now)) return `${transferee} cannot be reached`;
  if (replica.facts.get(transferee)?.fact.isReplaying !== true) return undefined;
  return `${transferee} is still replaying its log; try again when it is ready`;
}

const chooseTransferee = (replica: Replica, now: MonotonicMs): NodeId | undefined =>
  rankTransferees(replica, now)[0]?.owner;

/**
 * Returns the reachable voters that could lead, best first. The most up-to-date log breaks ties, and
 * then the lowest round-trip time.
 */
export function rankTransferees(replica: Replica, now: MonotonicMs): Fact[] {
  const getRoundTripMs = (id: NodeId): number => replica.peers.get(id)?.roundTripMs ?? 0;
  const voters = getVoters(replica.config)
    .filter(voter => voter.id !== replica.identity.id && isDesiredVoter(voter))
    .filter(({ id }) => isLinkUp(replica, id, now))
    .flatMap(({ id }) => replica.facts.get(id)?.fact ?? [])
    // A recovering server does not campaign, so writes would block until the transfer times out.
    .filter(({ isRecovering }) => !isRecovering)
    .filter(({ divergedAt }) => divergedAt === undefined);
  return voters.sort(
    (a, b) =>
      compareLeaders(a, b) ||
      comparePositions(b.durable, a.durable) ||
      getRoundTripMs(a.owner) - getRoundTripMs(b.owner),
  );
}

/** Asks the transferee to campaign once the entire log is committed and durable on it. */
export function advanceTransfer(replica: Replica, step: StepContext): void {
  const { leadership, log, commit } = replica;
  const transfer = leadership?.transfer;
  if (leadership === undefined || transfer === undefined || transfer.isAnnounced) return;
  const lastLogPosition = lastPosition(log);
  const transferee: Fact | undefined = replica.facts.get(transfer.to)?.fact;
  const isCaughtUp =
    transferee?.term === replica.term &&
    isSamePosition(transferee.durable, lastLogPosition) &&
    transferee.role === 'follower';
  if (!isCaughtUp || !isSamePosition(commit, lastLogPosition)) return;
  // Give up the lease for the rest of the term: the transfer target can now be elected at any time,
  // even after we abandon the transfer.
  leadership.isLeaseReleased = true;
  transfer.isAnnounced = true;
  replica.succession.announced = { ...transfer, term: replica.term, from: replica.identity.id };
  startRound(replica, step);
  broadcastHeartbeat(replica, step);
}

/** Abandons a transfer after one election timeout, so that writes can resume. */
export function abandonExpiredTransfer(replica: Replica, step: StepContext): void {
  const { leadership } = replica;
  const transfer = leadership?.transfer;
  if (leadership === undefined || transfer === undefined) return;
  const timeoutMs = getPeerTimeoutMs(replica, transfer.to);
  if (step.now - transfer.startedAt < timeoutMs) return;
  leadership.transfer = undefined;
  const { id, to } = transfer;
  emit(step, { type: 'transferAbandoned', to });
  recordFailure(replica, to, step.now);
  if (id === undefined) return;
  const problem = `${to} did not take over within ${timeoutMs} ms`;
  respond(step, id, { type: 'refused', reason: 'noTransfer', problem });
}
