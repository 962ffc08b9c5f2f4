import { mebibyte } from '../../common/types.ts';
import type { Replica } from '../state/replica.ts';
import type { PendingWrite } from '../state/replica-state.ts';
import { emit, type StepContext } from '../state/step-context.ts';
import type { MonotonicMs } from '../state/types.ts';
import { measureLatenessMs } from './local-health.ts';

/* Measures the disk, and tells a stalled one from one that is as slow as those of the other voters. */

const writeMsPerMebibyte = 100;
/** A write may wait for the sync in progress and then need several, as at the start of a segment. */
const peerDurationsMax = 3;
/** A write that no majority has completed counts as stalled after this many election timeouts. */
const stallElectionTimeouts = 2;
/** An idle server forgets how slow its disk was after this many configured election timeouts. */
const memoryElectionTimeouts = 60;
/** A follower's disk is idle after this many configured election timeouts without a write. */
const idleElectionTimeouts = 3;

/** The oldest append may be written together with any other. Their sum would grow during a stall. */
function estimateTransferMs(writes: readonly PendingWrite[]): number {
  const largestBytes = writes.reduce((max, { bytes }) => Math.max(max, bytes), 0);
  return writeMsPerMebibyte * Math.floor(largestBytes / mebibyte);
}

/** Records that the log is durable up to `index`. Its newest write has waited least for other syncs. */
export function recordLogSync(replica: Replica, index: number, now: MonotonicMs): void {
  const writes = replica.disk.unpersisted.filter(({ lastIndex }) => lastIndex <= index);
  const newestWrite = writes.at(-1);
  if (newestWrite === undefined || measureLatenessMs(replica, now) > 0) return;
  recordSync(replica, Math.max(0, now - newestWrite.appendedAt - estimateTransferMs(writes)), now);
}

/** Records a write of the metadata, which syncs a file and then its directory. */
export function recordMetadataWrite(replica: Replica, durationMs: number, now: MonotonicMs): void {
  recordSync(replica, durationMs / 2, now);
  recordSync(replica, durationMs / 2, now);
}

function recordSync({ disk }: Replica, durationMs: number, now: MonotonicMs): void {
  // One slow sync is not steady slowness.
  disk.syncMs = Math.min(durationMs, disk.lastSyncMs);
  disk.lastSyncMs = durationMs;
  disk.syncedAt = now;
  disk.isIdle = false;
}

/**
 * Leaves a pause out of the age of pending writes. A process that is paused or busy can neither
 * issue a write nor notice its completion, so that time says nothing about the disk.
 */
export function excusePause({ disk }: Replica, pauseMs: number, now: MonotonicMs): void {
  for (const write of disk.unpersisted)
    write.appendedAt = Math.min(now, write.appendedAt + pauseMs) as MonotonicMs;
}

/** Records how long the other voters took for the pending writes that have just committed. */
export function recordOvertakenWrites({ disk, commit }: Replica, now: MonotonicMs): void {
  for (const write of disk.unpersisted) {
    if (write.lastIndex > commit.index) return;
    write.committedAfterMs ??= now - write.appendedAt;
  }
}

/** Whether the disk has stalled while the other voters commit, so that one of them should lead. */
export const isDiskOvertaken = ({ disk, commit, durableIndex }: Replica): boolean =>
  disk.isStalled && commit.index > durableIndex;

/** Runs every heartbeat to mark the disk as stalled or recovered. */
export function checkDisk(replica: Replica, step: StepContext): void {
  const { disk, configuredTimings } = replica;
  const [oldestWrite] = disk.unpersisted;
  const memoryMs = memoryElectionTimeouts * configuredTimings.electionTimeoutMs;
  if (oldestWrite === undefined && step.now - disk.syncedAt > memoryMs) disk.syncMs = 0;
  disk.isIdle = oldestWrite === undefined && (disk.isIdle || isIdleFollower(replica, step.now));
  if (oldestWrite !== undefined) {
    const timeoutMs =
      getWriteTimeoutMs(replica, oldestWrite) + estimateTransferMs(disk.unpersisted);
    oldestWrite.isOverdue ||= step.now - oldestWrite.appendedAt > timeoutMs;
  }
  const isStalled = oldestWrite?.isOverdue === true;
  if (isStalled === disk.isStalled) return;
  disk.isStalled = isStalled;
  emit(step, { type: isStalled ? 'diskStalled' : 'diskRecovered' });
}

/** A server without a leader is never idle, because it may be waiting for the writes of a voter. */
const isIdleFollower = (
  { role, leader, disk, configuredTimings }: Replica,
  now: MonotonicMs,
): boolean =>
  role === 'follower' &&
  leader !== undefined &&
  now - disk.syncedAt > idleElectionTimeouts * configuredTimings.electionTimeoutMs;

function getWriteTimeoutMs({ timings, health }: Replica, write: PendingWrite): number {
  if (write.committedAfterMs === undefined)
    return stallElectionTimeouts * timings.electionTimeoutMs;
  const marginMs = (health.majorityTimeoutMs + health.overloadMs) / 2;
  return marginMs + peerDurationsMax * write.committedAfterMs;
}
