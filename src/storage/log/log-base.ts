import { assert } from '../../common/assert.ts';
import type { LogIndex, Position } from '../../common/types.ts';
import { noPosition } from '../../consensus/state/position.ts';
import type { RecoveredLog } from '../log-store.ts';

/** The newest snapshot of a data directory. */
export type SnapshotInfo = {
  readonly position: Position;
  /**
   * Whether the snapshot came from another server, in which case the local log may end before it.
   */
  readonly isFetched: boolean;
};

export type LogBase = {
  readonly base: Position;
  /** Whether the existing log must be discarded and restarted after the snapshot. */
  readonly needsReset: boolean;
};

/** A contiguous log that starts no later than the entry after the newest snapshot. */
type LogExtent = Pick<RecoveredLog, 'runs' | 'lastIndex'> & {
  /** First index of the oldest segment, or undefined if there are no segments. */
  readonly firstIndex: LogIndex | undefined;
};

const noSnapshot: SnapshotInfo = { position: noPosition, isFetched: false };

/**
 * Determines the position just before the log's first usable entry at startup, and whether the log
 * must be discarded because it does not reach the newest snapshot.
 */
export function findLogBase(log: LogExtent, snapshot: SnapshotInfo = noSnapshot): LogBase {
  const { position } = snapshot;
  if (!reachesSnapshot(log, position)) return { base: position, needsReset: true };
  const { runs, firstIndex } = log;
  if (firstIndex === undefined || firstIndex === 1) return { base: noPosition, needsReset: false };
  if (firstIndex === position.index + 1) return { base: position, needsReset: false };
  const [firstRun] = runs;
  assert(firstRun !== undefined, 'a log that reaches a snapshot must have entries');
  // The log must start after an entry whose term is known. The preceding entry is gone, so treat
  // the first stored entry as already compacted.
  return { base: { term: firstRun.term, index: firstIndex }, needsReset: false };
}

/** Returns true if the log contains the snapshot's last entry or starts right after it. */
export function reachesSnapshot(
  { runs, firstIndex, lastIndex }: LogExtent,
  { term, index }: Position,
): boolean {
  if (index === 0 || firstIndex === index + 1) return true;
  const run = runs.findLast(candidate => candidate.firstIndex <= index);
  return index <= lastIndex && run?.term === term;
}
