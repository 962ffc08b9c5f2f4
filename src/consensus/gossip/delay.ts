import { getLiveVoters } from '../state/live-voters.ts';
import type { Replica } from '../state/replica.ts';
import type { DelayState } from '../state/replica-state.ts';
import type { MonotonicMs } from '../state/types.ts';

/*
 * Measures a server's *delay*: the duration of a sync plus the lateness of its heartbeat timer. A
 * server gossips a high estimate, and a leader judges itself by a low one, so that noise does not
 * move the leadership.
 */

export const delaySampleCount = 25;
/** A shorter delay is not worth the pause of a transfer. */
const slowDelayMinMs = 100;
const slowRatio = 4;
/** A timer is late by half an iteration of the event loop, and a sync may wait for four. */
const syncMsPerLateness = 8;
/** A leader without a sync for this many election timeouts has no evidence against its disk. */
const evidenceElectionTimeouts = 4;

export const isClearlySlower = (delayMs: number, otherDelayMs: number): boolean =>
  delayMs >= slowDelayMinMs && delayMs > slowRatio * otherDelayMs;

export const initDelayState = (now: MonotonicMs): DelayState => ({
  syncsMs: new Array<number>(delaySampleCount).fill(0),
  latenessesMs: new Array<number>(delaySampleCount).fill(0),
  sampledAt: now,
  gossipedMs: 1,
  isSlow: false,
});

/** Takes the samples of a heartbeat timer that is due. */
export function sampleDelay(replica: Replica, now: MonotonicMs): void {
  const { delay, disk, timings } = replica;
  addSample(delay.latenessesMs, now - replica.heartbeatDeadline);
  if (disk.syncedAt >= delay.sampledAt) addSample(delay.syncsMs, disk.lastSyncMs);
  delay.sampledAt = now;
  // Long syncs yield few samples, so a server that has just started would look fast for too long.
  const longSyncMs = disk.syncMs > timings.heartbeatIntervalMs ? disk.syncMs : 0;
  const syncMs = Math.max(longSyncMs, findQuantile(delay.syncsMs, 0.75));
  // Without a leader, the ranking must hold still for the voters to agree on it.
  if (replica.leader === undefined) return;
  delay.gossipedMs = Math.max(1, Math.round(syncMs + findQuantile(delay.latenessesMs, 0.75)));
  delay.isSlow =
    delay.gossipedMs >= slowDelayMinMs &&
    getLiveVoters(replica, now).some(
      ({ delayMs }) => delayMs !== undefined && isClearlySlower(delay.gossipedMs, delayMs),
    );
}

/** Returns the part of the leader's delay that its own work does not explain. */
export function measureLeaderDelayMs(replica: Replica, now: MonotonicMs): number {
  const { delay, disk, ownFact, configuredTimings } = replica;
  const evidenceMs = evidenceElectionTimeouts * configuredTimings.electionTimeoutMs;
  const isDiskJudged = now - disk.syncedAt < evidenceMs && ownFact.isSavingSnapshot !== true;
  const syncMs = isDiskJudged ? findQuantile(delay.syncsMs, 0.5) : 0;
  const lateMs = findQuantile(delay.latenessesMs, 0.5);
  // A leader that is late although it gets CPU time is busy, as its successor would be.
  if (!replica.fitness.usesLittleCpu) return Math.max(0, syncMs - syncMsPerLateness * lateMs);
  return syncMs + lateMs;
}

function addSample(samples: number[], value: number): void {
  samples.shift();
  samples.push(value);
}

const findQuantile = (samples: readonly number[], quantile: number): number =>
  Float64Array.from(samples).sort()[Math.floor(quantile * samples.length)] ?? 0;
