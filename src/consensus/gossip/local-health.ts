import { isLeaderSuspected } from '../election/rounds.ts';
import { linkTimeoutMs, type Replica, usesTree } from '../state/replica.ts';
import type { Peer } from '../state/replica-state.ts';
import { addMs } from '../state/time.ts';
import type { MonotonicMs } from '../state/types.ts';

/*
 * Local health awareness (Lifeguard, Dadgar et al. 2018). An overloaded server cannot tell a failed
 * peer from its own backlog, and every false suspicion causes elections and connections that add to
 * the load. In a large cluster, a server whose heartbeat timer fires late therefore lengthens its
 * election timeout, and with it every failure detector, and sends fewer heartbeats. No safety rule
 * depends on either.
 */

/** A heartbeat timer counts as late after this fraction of its interval. */
const lateFraction = 0.25;
/** The election timeout grows to at most this multiple of the configured one. */
const multiplierMax = 5;
/** A late timer raises the multiplier by 1. This many punctual ones lower it by 1. */
const recoveryHeartbeats = 10;

/** Whether a heartbeat timer has recently fired late. */
export const isOverloaded = ({ timings, configuredTimings }: Replica): boolean =>
  timings.electionTimeoutMs > configuredTimings.electionTimeoutMs;

/** Adjusts the election timeout to the lateness of the heartbeat timer, which must be due. */
export function updateLocalHealth(replica: Replica, now: MonotonicMs): void {
  const { configuredTimings, timings, election } = replica;
  const { electionTimeoutMs: configuredMs, heartbeatIntervalMs } = configuredTimings;
  const isLate = now - replica.heartbeatDeadline > lateFraction * heartbeatIntervalMs;
  const changeMs = isLate && usesTree(replica) ? configuredMs : -configuredMs / recoveryHeartbeats;
  const electionTimeoutMs = Math.max(
    configuredMs,
    Math.min(multiplierMax * configuredMs, timings.electionTimeoutMs + changeMs),
  );
  if (electionTimeoutMs === timings.electionTimeoutMs) return;
  replica.timings = { ...configuredTimings, electionTimeoutMs };
  // A leader that refuses connections has exited, however slow we are.
  if (!isLeaderSuspected(replica)) {
    election.deadline = addMs(election.deadline, electionTimeoutMs - timings.electionTimeoutMs);
  }
}

/**
 * Whether to send heartbeats and vote requests in this interval, and records that they are sent. An
 * overloaded server skips up to three intervals in a row, which its longer link timeout allows for.
 */
export function takeProbeTurn(replica: Replica, now: MonotonicMs): boolean {
  const { configuredTimings, timings, contacts, pullers, role } = replica;
  const multiplier = timings.electionTimeoutMs / configuredTimings.electionTimeoutMs;
  const intervalMs = (multiplier - 1.5) * timings.heartbeatIntervalMs;
  // The heartbeats of the leader and of sync sources carry rounds or news of a subtree.
  const isLeaf = role !== 'leader' && pullers.size === 0;
  if (isLeaf && now - contacts.probedAt < intervalMs) return false;
  contacts.probedAt = now;
  return true;
}

/**
 * Whether an overloaded follower should wait for the peer's reply before it sends another periodic
 * heartbeat. After an election all voters probe the leader. If their heartbeats arrived faster than
 * it can process them, the backlog would delay its disk writes until it is deposed.
 */
export const shouldAwaitReply = (replica: Replica, peer: Peer, now: MonotonicMs): boolean =>
  isOverloaded(replica) &&
  replica.role !== 'leader' &&
  peer.confirmedAt < peer.probedAt &&
  now - peer.probedAt < linkTimeoutMs(replica.timings) / 2;
