import type { ByteString } from '../../common/codec/byte-string.ts';
import { Sequence } from '../../common/collections/persistent-queue.ts';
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
  /** Log time at which the revision was created. */
  readonly nowMs: number;
  /** Exclusive end index of the revision's changes in `History.changes`. */
  readonly end: number;
  /** Estimated memory of the change set, including its changes. */
  readonly bytes: number;
};

/** The retained MVCC history, used for reads at old revisions and for watches. */
export type History = {
  /** Change sets, indexed by revision. */
  readonly sets: Sequence<ChangeSet>;
  /** The changes of all change sets, concatenated. */
  readonly changes: Sequence<Change>;
  /** Estimated memory of the history. */
  readonly bytes: number;
};

export const noHistory: History = {
  sets: Sequence.emptyAt(1),
  changes: Sequence.emptyAt(0),
  bytes: 0,
};

/** The newest revision; 0 before the first. */
export const revisionOf = ({ sets }: History): number => sets.end - 1;

/** Returns the oldest readable revision. All change sets after it are retained. */
export const oldestOf = ({ sets }: History): number => sets.first - 1;

/** Estimated memory per change and per change set, excluding keys and values. */
const changeOverheadBytes = 200;
const setOverheadBytes = 64;

const bytesOf = ({ key, before }: Change): number =>
  key.length + (before?.value?.length ?? 0) + changeOverheadBytes;

/** Returns the history with a new revision appended. */
export function appended(
  { sets, changes, bytes }: History,
  nowMs: number,
  made: Iterable<Change>,
): History {
  let all = changes;
  let own = setOverheadBytes;
  for (const change of made) {
    all = all.with(change);
    own += bytesOf(change);
  }
  const set = { nowMs, end: all.end, bytes: own };
  return { sets: sets.with(set), changes: all, bytes: bytes + own };
}

/** Returns the index range of a retained revision's changes. */
export const placesOf = (
  { sets, changes }: History,
  revision: number,
): { readonly from: number; readonly end: number } => ({
  from: sets.get(revision - 1)?.end ?? changes.first,
  end: sets.get(revision)?.end ?? changes.end,
});

/** Builds the link from a key's new version to its previous one. */
export function linkAfter(
  history: History,
  before: KeyVersion | undefined,
  { modRevision, place }: { readonly modRevision: number; readonly place: number },
): VersionLink {
  if (before === undefined) return { modRevision, place, jump: place, depth: 0 };
  const depth = before.depth + 1;
  const far = isPairBefore(depth) ? jumped(history, before) : undefined;
  return { modRevision, place, jump: far === undefined ? place : far.jump, depth };
}

/**
 * Whether the two consecutive jumps from the previous version have equal length, in which case the
 * new version's jump spans both. The lengths are the skew binary digits of the depth (1, 3, 7, 15,
 * ...), so most writes need no history lookup.
 */
function isPairBefore(depth: number): boolean {
  let length = 1;
  while (2 * length + 1 <= depth) length = 2 * length + 1;
  for (let rest = depth; length > 1; length = (length - 1) / 2) {
    while (rest >= length) rest -= length;
    if (rest === 0) return true;
  }
  return false;
}

const jumped = ({ changes }: History, { jump }: KeyVersion): KeyVersion | undefined =>
  changes.get(jump)?.before;

/** Finds a key's version at a retained revision, searching back from its newest in O(log n). */
export function versionAt(
  history: History,
  newest: KeyVersion | undefined,
  revision: number,
): KeyVersion | undefined {
  let version = newest;
  while (version !== undefined && version.modRevision > revision) {
    const far = jumped(history, version);
    const isTooNew = far !== undefined && far.modRevision > revision;
    version = isTooNew ? far : history.changes.get(version.place)?.before;
  }
  return version;
}

export type HistoryLimits = {
  readonly setsMax: number;
  readonly bytesMax: number;
  /** Maximum age of a revision in log time, or 0 for no limit. */
  readonly ageMs: number;
};

/** Compaction shrinks the history to this fraction of its limits, to amortise the cost. */
const sharePerCut = 0.8;

/** Returns the revision to compact to if a limit is exceeded. The newest change set is retained. */
export function cutFor(history: History, { setsMax, bytesMax }: HistoryLimits): number | undefined {
  const { sets } = history;
  if (sets.length <= setsMax && history.bytes <= bytesMax) return undefined;
  let { bytes } = history;
  let revision = sets.first;
  while (revision < sets.end - 1) {
    const isOver = sets.end - revision > sharePerCut * setsMax || bytes > sharePerCut * bytesMax;
    if (!isOver) break;
    bytes -= sizeOf(history, revision);
    revision += 1;
  }
  return revision - 1;
}

const sizeOf = ({ sets }: History, revision: number): number => sets.get(revision)?.bytes ?? 0;

/** Drops change sets up to and including `oldest`. Also returns the deletions they contained. */
export function cut(
  history: History,
  oldest: number,
): { readonly history: History; readonly deletes: readonly (readonly [ByteString, number])[] } {
  const { sets, changes } = history;
  const { end } = placesOf(history, oldest);
  const deletes: (readonly [ByteString, number])[] = [];
  let { bytes } = history;
  for (let gone = sets.first; gone <= oldest; gone += 1) bytes -= sizeOf(history, gone);
  for (let place = changes.first; place < end; place += 1) {
    const change = changes.get(place);
    if (change?.isDelete) deletes.push([change.key, place]);
  }
  const rest = { sets: sets.from(oldest + 1), changes: changes.from(end), bytes };
  return { history: rest, deletes };
}

/** Returns the newest revision created at or before `nowMs`, among the oldest `max` revisions. */
export function revisionBefore({ sets }: History, nowMs: number, max: number): number | undefined {
  let revision = sets.first - 1;
  for (const set of sets.items()) {
    if (set.nowMs > nowMs || revision === sets.first - 1 + max) break;
    revision += 1;
  }
  return revision < sets.first ? undefined : revision;
}
