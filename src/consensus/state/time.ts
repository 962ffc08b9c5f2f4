import { nextRandomBetween } from './random.ts';
import type { Replica } from './replica.ts';
import type { MonotonicMs } from './types.ts';

/** Adds a duration, which may be negative, to a monotonic time. */
export const addMs = (time: MonotonicMs, durationMs: number): MonotonicMs =>
  (time + durationMs) as MonotonicMs;

/** Sets a randomized election deadline, which makes split votes unlikely (Raft §5.2). */
export function restartElectionTimer(replica: Replica, from: MonotonicMs): void {
  const { electionTimeoutMs } = replica.timings;
  const timeoutMs = nextRandomBetween(replica.random, electionTimeoutMs, 2 * electionTimeoutMs);
  replica.election.deadline = addMs(from, timeoutMs);
}

/** Makes the heartbeat timer due. An overdue deadline is kept, because it measures a process pause. */
export function expediteHeartbeat(replica: Replica, now: MonotonicMs): void {
  if (now < replica.heartbeatDeadline) replica.heartbeatDeadline = now;
}
