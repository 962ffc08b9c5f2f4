import type { ByteString } from '../../common/codec/byte-string.ts';
import { PersistentQueue } from '../../common/collections/persistent-queue.ts';
import type { KeyVersion, VersionLink } from './record.ts';

/** The change to one key in one revision. */
export type Change = {
  readonly key: ByteString;
  /** The previous record or tombstone. Undefined if no earlier version is retained. */
  readonly before: KeyVersion | undefined;
  readonly isDelete: boolean;
};

/** The changes of one revision, made by a transaction or by lease expiry. */
export type ChangeSet = {
  /** Time on the replicated clock at which the revision was created. */
  readonly nowMs: number;
  /** Exclusive end index of the revision's changes in `History.changes`. */
  readonly end: number;
  /** Estimated memory of the change set, including its changes. */
  readonly bytes: number;
};

/** The retained MVCC history, used for reads at old revisions and for watches. */
export type History = {
  /** Change sets, indexed by revision. */
  readonly changeSets: PersistentQueue<ChangeSet>;
  /** The changes of all change sets, concatenated. */
  readonly changes: PersistentQueue<Change>;
  /** Estimated memory of the history. */
  readonly bytes: number;
};

export const initialHistory: History = {
  changeSets: PersistentQueue.emptyAt(1),
  changes: PersistentQueue.emptyAt(0),
  bytes: 0,
};

/** The newest revision; 0 before the first. */
export const getLatestRevision = ({ changeSets }: History): number => changeSets.end - 1;

/** Returns the oldest readable revision. All change sets after it are retained. */
export const getOldestRevision = ({ changeSets }: History): number => changeSets.first - 1;

/** Estimated memory per change and per change set, excluding keys and values. */
const changeOverheadBytes = 200;
const changeSetOverheadBytes = 64;

export const estimateChangeBytes = ({ key, before }: Change): number =>
  key.length + (before?.value?.length ?? 0) + changeOverheadBytes;

/** Returns the history with a new revision appended. `newBytes` is the estimate for its changes. */
export function appendRevision(
  { changeSets, changes, bytes }: History,
  nowMs: number,
  newChanges: readonly Change[],
  newBytes = newChanges.reduce((sum, change) => sum + estimateChangeBytes(change), 0),
): History {
  const allChanges = changes.withAll(newChanges);
  const changeSetBytes = changeSetOverheadBytes + newBytes;
  const changeSet = { nowMs, end: allChanges.end, bytes: changeSetBytes };
  return {
    changeSets: changeSets.with(changeSet),
    changes: allChanges,
    bytes: bytes + changeSetBytes,
  };
}

/** Returns the index range of a retained revision's changes. */
export const getChangeRange = (
  { changeSets, changes }: History,
  revision: number,
): { readonly from: number; readonly end: number } => ({
  from: changeSets.get(revision - 1)?.end ?? changes.first,
  end: changeSets.get(revision)?.end ?? changes.end,
});

/** Builds the link from a key's new version to its previous one. */
export function linkToPreviousVersion(
  history: History,
  before: KeyVersion | undefined,
  { modRevision, place: changeIndex }: { readonly modRevision: number; readonly place: number },
): VersionLink {
  if (before === undefined) return { modRevision, place: changeIndex, jump: changeIndex, depth: 0 };
  const depth = before.depth + 1;
  const ancestor = canMergeSkipPointers(depth) ? followSkipPointer(history, before) : undefined;
  return {
    modRevision,
    place: changeIndex,
    jump: ancestor === undefined ? changeIndex : ancestor.jump,
    depth,
  };
}

/**
 * Whether a new key version's skip pointer can span the two preceding skips, which requires them to
 * be of equal length. The lengths follow from the version count `depth` written in skew binary (1,
 * 3, 7, 15, ...), so most writes need no history lookup.
 */
function canMergeSkipPointers(depth: number): boolean {
  let skipLength = 1;
  while (2 * skipLength + 1 <= depth) skipLength = 2 * skipLength + 1;
  for (let remainingDepth = depth; skipLength > 1; skipLength = (skipLength - 1) / 2) {
    while (remainingDepth >= skipLength) remainingDepth -= skipLength;
    if (remainingDepth === 0) return true;
  }
  return false;
}

const followSkipPointer = ({ changes }: History, { jump }: KeyVersion): KeyVersion | undefined =>
  changes.get(jump)?.before;

/** Finds a key's version at a retained revision, searching back from its newest in O(log n). */
export function versionAt(
  history: History,
  newestVersion: KeyVersion | undefined,
  revision: number,
): KeyVersion | undefined {
  let version = newestVersion;
  while (version !== undefined && version.modRevision > revision) {
    const ancestor = followSkipPointer(history, version);
    const isTooNew = ancestor !== undefined && ancestor.modRevision > revision;
    version = isTooNew ? ancestor : history.changes.get(version.place)?.before;
  }
  return version;
}

export type HistoryLimits = {
  readonly setsMax: number;
  readonly bytesMax: number;
  /** Maximum age of a revision on the replicated clock, or 0 for no limit. */
  readonly ageMs: number;
};

/** Compaction shrinks the history to this fraction of its limits, to amortise the cost. */
const compactionTargetRatio = 0.8;

/** Returns the revision to compact to if a limit is exceeded. The newest change set is retained. */
export function findCompactionRevision(
  history: History,
  { setsMax, bytesMax }: HistoryLimits,
): number | undefined {
  const { changeSets } = history;
  if (changeSets.length <= setsMax && history.bytes <= bytesMax) return undefined;
  let { bytes } = history;
  let revision = changeSets.first;
  while (revision < changeSets.end - 1) {
    const isOverTarget =
      changeSets.end - revision > compactionTargetRatio * setsMax ||
      bytes > compactionTargetRatio * bytesMax;
    if (!isOverTarget) break;
    bytes -= getRevisionBytes(history, revision);
    revision += 1;
  }
  return revision - 1;
}

const getRevisionBytes = ({ changeSets }: History, revision: number): number =>
  changeSets.get(revision)?.bytes ?? 0;

/** Drops the revisions up to and including `oldestRevision`. */
export function compactHistory(history: History, oldestRevision: number): History {
  const { changeSets, changes } = history;
  const { end } = getChangeRange(history, oldestRevision);
  let { bytes } = history;
  for (let revision = changeSets.first; revision <= oldestRevision; revision += 1)
    bytes -= getRevisionBytes(history, revision);
  return { changeSets: changeSets.from(oldestRevision + 1), changes: changes.from(end), bytes };
}

/**
 * Returns the newest revision created at or before `nowMs`, or undefined if there is none. Examines
 * only the oldest `revisionsMax` revisions.
 */
export function findRevisionAtTime(
  { changeSets }: History,
  nowMs: number,
  revisionsMax: number,
): number | undefined {
  let revision = changeSets.first - 1;
  for (const changeSet of changeSets.items()) {
    if (changeSet.nowMs > nowMs || revision === changeSets.first - 1 + revisionsMax) break;
    revision += 1;
  }
  return revision < changeSets.first ? undefined : revision;
}
