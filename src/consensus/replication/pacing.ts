import type { Replica } from '../state/replica.ts';
import type { Puller } from '../state/replica-state.ts';
import { addMs } from '../state/time.ts';
import type { MonotonicMs } from '../state/types.ts';
import { isSpareVoter } from './tree.ts';

/*
 * A batch costs about the same CPU however many entries it holds. In a cluster with many voters,
 * those that a majority does not need are therefore paced: they receive fewer, larger batches.
 * Pacing only delays messages, so it cannot affect safety.
 */

/** Consecutive holds without a commit that suspend pacing. A GC pause can cause a single one. */
const stalledHoldsMax = 2;
/** How long a voter is not paced after commits have stalled, in election timeouts. */
const suspensionElectionTimeouts = 5;

/** Whether the follower is a spare voter whose pacing is not suspended. */
const isPaced = (replica: Replica, puller: Puller, now: MonotonicMs): boolean =>
  now >= puller.unpacedUntil && isSpareVoter(replica, puller.id);

/**
 * Sets `puller.heldUntil` to the time until which new entries are held back from the follower, or
 * to undefined if they may be sent now. A follower that is catching up is never held back.
 */
export function updatePacing(replica: Replica, puller: Puller, now: MonotonicMs): void {
  const { log, timings } = replica;
  const wasHeld = puller.heldUntil !== undefined;
  puller.heldUntil = undefined;
  if (puller.sent.index >= log.lastIndex || !isPaced(replica, puller, now)) return;
  const releaseAt = addMs(puller.caughtUpAt, timings.heartbeatIntervalMs / 2);
  if (now < releaseAt) puller.heldUntil = releaseAt;
  else if (wasHeld) checkCommitProgress(replica, puller, now);
}

/** Suspends pacing if held entries do not commit: the majority may need this voter. */
function checkCommitProgress({ commit, timings }: Replica, puller: Puller, now: MonotonicMs): void {
  const hasStalled = commit.index <= puller.sent.index;
  puller.stalledHoldCount = hasStalled ? puller.stalledHoldCount + 1 : 0;
  if (puller.stalledHoldCount < stalledHoldsMax) return;
  puller.unpacedUntil = addMs(now, suspensionElectionTimeouts * timings.electionTimeoutMs);
}
