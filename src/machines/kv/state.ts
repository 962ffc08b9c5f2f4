import type { ByteString } from '../../common/codec/byte-string.ts';
import { PersistentMap } from '../../common/collections/persistent-map.ts';
import { mebibyte } from '../../common/types.ts';
import type { Slot } from '../contract/draft.ts';
import {
  compactHistory,
  findCompactionRevision,
  getLatestRevision,
  getOldestRevision,
  type History,
  type HistoryLimits,
  initialHistory,
} from './history.ts';
import { emptyLeaseIndex, type LeaseIndex } from './lease-index.ts';
import type { KeyRecord, Tombstone } from './record.ts';

/** The current keys and their retained history. */
export type KeysState = {
  readonly keys: PersistentMap<KeyRecord>;
  /** Tombstones of deleted keys, retained while a readable revision still contains the key. */
  readonly deleted: PersistentMap<Tombstone>;
  readonly history: History;
  readonly limits: HistoryLimits;
  /** The keys that are attached to each lease. */
  readonly attached: LeaseIndex;
  /** Estimated memory of `keys` and `attached`. */
  readonly liveBytes: number;
};

/**
 * Default limits of the key history; the leader's configuration can override them. They let a
 * client paginate or resume a watch after a short outage, and use little memory compared with a
 * million keys.
 */
export const defaultHistoryLimits: HistoryLimits = {
  setsMax: 100_000,
  bytesMax: 64 * mebibyte,
  ageMs: 0,
};

export const keysSlot: Slot<KeysState, 'keys'> = {
  name: 'keys',
  create: () => ({
    keys: PersistentMap.empty(),
    deleted: PersistentMap.empty(),
    history: initialHistory,
    limits: defaultHistoryLimits,
    attached: emptyLeaseIndex,
    liveBytes: 0,
  }),
};

export const newestRevision = ({ history }: KeysState): number => getLatestRevision(history);
export const oldestRevision = ({ history }: KeysState): number => getOldestRevision(history);

/** Compacts the history so that `targetRevision` is the oldest readable revision. */
export function compactToRevision(state: KeysState, targetRevision: number): KeysState {
  if (targetRevision <= oldestRevision(state)) return state;
  const history = compactHistory(state.history, targetRevision);
  return { ...state, history, deleted: dropTombstones(state, history.changes.first) };
}

/**
 * Scanning all tombstones costs about a sixteenth of looking one up, per tombstone. Below
 * `scanChangesMin` dropped changes, lookups are cheap enough.
 */
const lookupToScanCostRatio = 16;
const scanChangesMin = 1000;

/** Returns the tombstones without those that the changes before index `end` created. */
function dropTombstones({ deleted, history }: KeysState, end: number): KeysState['deleted'] {
  if (deleted.size === 0) return deleted;
  const { changes } = history;
  const droppedCount = end - changes.first;
  if (droppedCount >= scanChangesMin && deleted.size <= lookupToScanCostRatio * droppedCount)
    return deleted.filter(({ place: changeIndex }) => changeIndex >= end);
  const staleKeys: ByteString[] = [];
  for (let changeIndex = changes.first; changeIndex < end; changeIndex += 1) {
    const change = changes.get(changeIndex);
    if (change?.isDelete && deleted.get(change.key)?.place === changeIndex)
      staleKeys.push(change.key);
  }
  return deleted.withoutAll(staleKeys.sort(compareKeys));
}

/** Compacts the history if it exceeds its count or size limit. */
export function enforceHistoryLimits(state: KeysState): KeysState {
  const targetRevision = findCompactionRevision(state.history, state.limits);
  return targetRevision === undefined ? state : compactToRevision(state, targetRevision);
}

export const compareKeys = (a: ByteString, b: ByteString): number => (a < b ? -1 : 1);
