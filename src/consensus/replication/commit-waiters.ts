import type { Replica } from '../state/replica.ts';
import { addMs } from '../state/time.ts';
import type { MonotonicMs } from '../state/types.ts';

/*
 * A commit notice is an empty batch that only carries the commit position. It costs as much as the
 * batch with the entries, so a source sends it at once only to followers that await commits. The
 * flag only decides when a message is sent, so it cannot affect safety.
 */

/**
 * Records whether a watch, read or forwarded write on this server waits for commits. The server
 * keeps awaiting them for an election timeout, so that a series of short waits needs one request.
 */
export function onCommitWaiters(replica: Replica, hasWaiters: boolean, now: MonotonicMs): void {
  const durationMs = hasWaiters ? Number.POSITIVE_INFINITY : replica.timings.electionTimeoutMs;
  replica.pulling.awaitsCommitsUntil = addMs(now, durationMs);
}

/** Whether this server, or one that it feeds, needs commit notices without delay. */
export function awaitsCommits({ pulling, pullers }: Replica, now: MonotonicMs): boolean {
  if (now < pulling.awaitsCommitsUntil) return true;
  for (const puller of pullers.values()) if (puller.awaitsCommits) return true;
  return false;
}
