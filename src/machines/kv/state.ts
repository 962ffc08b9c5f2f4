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
  const { history, deletes: deletions } = compactHistory(state.history, targetRevision);
  const staleTombstones = deletions
    .filter(([key, changeIndex]) => state.deleted.get(key)?.place === changeIndex)
    .map(([key]) => key)
    .sort(compareKeys);
  return { ...state, history, deleted: state.deleted.withoutAll(staleTombstones) };
}

/** Compacts the history if it exceeds its count or size limit. */
export function enforceHistoryLimits(state: KeysState): KeysState {
  const targetRevision = findCompactionRevision(state.history, state.limits);
  return targetRevision === undefined ? state : compactToRevision(state, targetRevision);
}

export const compareKeys = (a: ByteString, b: ByteString): number => (a < b ? -1 : 1);
