import { greetAll } from '../gossip/heartbeat.ts';
import { lastPosition } from '../state/log.ts';
import { comparePositions, isSamePosition } from '../state/position.ts';
import { votersOf } from '../state/quorum.ts';
import { isLinkUp, type Replica } from '../state/replica.ts';
import type { Leadership } from '../state/replica-state.ts';
import { answer, type Turn, tell } from '../state/step-context.ts';
import { later } from '../state/time.ts';
import type { Event, Fact, MonotonicMs, NodeId } from '../state/types.ts';
import { startRound } from './rounds.ts';

/** Election timeouts between automatic transfer attempts. Each attempt blocks writes. */
const retirementPauseTimeouts = 4;

type TransferLeadership = Extract<Event, { type: 'transferLeadership' }>;

/*
 * Leadership transfer (Raft dissertation §3.10). The leader stops accepting writes, waits until its
 * log is committed and durable on the transferee, and releases its lease. The transferee then
 * campaigns immediately and need not wait for the lease to expire.
 */

export function onTransferLeadership(
  replica: Replica,
  turn: Turn,
  { id, to }: TransferLeadership,
): void {
  const transferee = to ?? bestTransferee(replica, turn.now);
  const problem = problemOf(replica, turn.now, transferee);
  if (problem !== undefined) answer(turn, id, { type: 'refused', reason: 'noTransfer', problem });
  else if (transferee !== undefined && replica.leadership !== undefined) {
    begin(replica.leadership, turn, transferee, id);
  }
}

function begin(leadership: Leadership, turn: Turn, to: NodeId, id: number | undefined): void {
  leadership.transfer = { id, to, startedAt: turn.now, isNamed: false };
  tell(turn, { type: 'transferStarted', to });
}

/** Starts a leadership transfer because this leader is being removed. Attempts are rate-limited. */
export function retire(replica: Replica, turn: Turn): void {
  const { leadership, timings } = replica;
  if (leadership === undefined || leadership.transfer !== undefined) return;
  const transferee = bestTransferee(replica, turn.now);
  if (transferee === undefined || turn.now < leadership.retireAt) return;
  leadership.retireAt = later(turn.now, retirementPauseTimeouts * timings.electionTimeoutMs);
  begin(leadership, turn, transferee, undefined);
}

function problemOf(
  replica: Replica,
  now: MonotonicMs,
  transferee: NodeId | undefined,
): string | undefined {
  const { leadership, identity, config } = replica;
  if (leadership === undefined) return 'this server is not the leader';
  if (leadership.transfer !== undefined)
    return `a transfer to ${leadership.transfer.to} is already in progress`;
  if (transferee === undefined) return 'no other voter can be reached';
  if (transferee === identity.id) return `${transferee} is already the leader`;
  if (!votersOf(config).some(({ id }) => id === transferee)) return `${transferee} is not a voter`;
  if (replica.facts.get(transferee)?.fact.isRecovering === true) {
    return `${transferee} has lost part of its log and is still recovering`;
  }
  return isLinkUp(replica, transferee, now) ? undefined : `${transferee} cannot be reached`;
}

/**
 * Picks the reachable voter with the most up-to-date log. The lowest round-trip time breaks ties.
 */
function bestTransferee(replica: Replica, now: MonotonicMs): NodeId | undefined {
  const roundTripMs = (id: NodeId): number => replica.peers.get(id)?.roundTripMs ?? 0;
  const [best] = votersOf(replica.config)
    .filter(({ id, isLeaving }) => id !== replica.identity.id && !isLeaving)
    .filter(({ id }) => isLinkUp(replica, id, now))
    .flatMap(({ id }) => replica.facts.get(id)?.fact ?? [])
    // A recovering server does not campaign, so writes would block until the transfer times out.
    .filter(({ isRecovering }) => !isRecovering)
    .sort(
      (a, b) =>
        comparePositions(b.durable, a.durable) || roundTripMs(a.owner) - roundTripMs(b.owner),
    );
  return best?.owner;
}

/** Asks the transferee to campaign once the entire log is committed and durable on it. */
export function advanceTransfer(replica: Replica, turn: Turn): void {
  const { leadership, log, commit } = replica;
  const transfer = leadership?.transfer;
  if (leadership === undefined || transfer === undefined || transfer.isNamed) return;
  const last = lastPosition(log);
  const transferee: Fact | undefined = replica.facts.get(transfer.to)?.fact;
  const hasAll =
    transferee?.term === replica.term &&
    isSamePosition(transferee.durable, last) &&
    transferee.role === 'follower';
  if (!hasAll || !isSamePosition(commit, last)) return;
  // From now on the transferee can be elected at any time, even after we abandon the transfer.
  leadership.isLeaseReleased = true;
  transfer.isNamed = true;
  startRound(replica, turn);
  greetAll(replica, turn);
}

/** Abandons a transfer after one election timeout, so that writes can resume. */
export function abandonTransfer(replica: Replica, turn: Turn): void {
  const { leadership, timings } = replica;
  const transfer = leadership?.transfer;
  if (leadership === undefined || transfer === undefined) return;
  if (turn.now - transfer.startedAt < timings.electionTimeoutMs) return;
  leadership.transfer = undefined;
  const { id, to } = transfer;
  tell(turn, { type: 'transferAbandoned', to });
  if (id === undefined) return;
  const problem = `${to} did not take over within ${timings.electionTimeoutMs} ms`;
  answer(turn, id, { type: 'refused', reason: 'noTransfer', problem });
}
