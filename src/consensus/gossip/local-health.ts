import { isLeaderSuspected } from '../election/rounds.ts';
import { isVoter, type Replica, usesTree } from '../state/replica.ts';
import { addMs } from '../state/time.ts';
import type { MonotonicMs } from '../state/types.ts';

/*
 * Local health awareness (Lifeguard, Dadgar et al. 2018). An overloaded server cannot tell a failed
 * peer from its own backlog, and every false suspicion causes elections and connections that add to
 * the load. In a large cluster, a server whose heartbeat timer fires late therefore lengthens its
 * election timeout, and with it every failure detector. No safety rule depends on that timeout.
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
 * Whether to send heartbeats in this interval, and records that they are sent. An overloaded
 * non-voter skips up to three intervals in a row, which its longer link timeout allows for.
 */
export function takeProbeTurn(replica: Replica, now: MonotonicMs): boolean {
  const { configuredTimings, timings, contacts, pullers } = replica;
  const multiplier = timings.electionTimeoutMs / configuredTimings.electionTimeoutMs;
  const intervalMs = (multiplier - 1.5) * timings.heartbeatIntervalMs;
  // The heartbeats of other servers carry acknowledgements or news of a subtree.
  const isLeaf = !isVoter(replica) && pullers.size === 0;
  if (isLeaf && now - contacts.probedAt < intervalMs) return false;
  contacts.probedAt = now;
  return true;
}
