import type { ByteString } from '../../common/codec/byte-string.ts';
import { PersistentMap } from '../../common/collections/persistent-map.ts';
import { mebibyte } from '../../common/types.ts';
import type { Slot } from '../contract/draft.ts';
import {
  cut,
  cutFor,
  type History,
  type HistoryLimits,
  noHistory,
  oldestOf,
  revisionOf,
} from './history.ts';
import { type Attached, nothingAttached } from './lease-index.ts';
import type { KeyRecord, Tombstone } from './record.ts';

/** The current keys and their retained history. */
export type KeysState = {
  readonly keys: PersistentMap<KeyRecord>;
  /** Tombstones of deleted keys, retained while a readable revision still contains the key. */
  readonly deleted: PersistentMap<Tombstone>;
  readonly history: History;
  readonly limits: HistoryLimits;
  readonly attached: Attached;
  /** Estimated memory of `keys` and `attached`. */
  readonly liveBytes: number;
};

/**
 * The defaults let a client paginate or resume a watch after a short outage, and cost little
 * compared with a million keys. The leader's configuration can override them.
 */
export const usualLimits: HistoryLimits = {
  setsMax: 100_000,
  bytesMax: 64 * mebibyte,
  ageMs: 0,
};

export const keysSlot: Slot<KeysState, 'keys'> = {
  name: 'keys',
  create: () => ({
    keys: PersistentMap.empty(),
    deleted: PersistentMap.empty(),
    history: noHistory,
    limits: usualLimits,
    attached: nothingAttached,
    liveBytes: 0,
  }),
};

export const newestRevision = ({ history }: KeysState): number => revisionOf(history);
export const oldestRevision = ({ history }: KeysState): number => oldestOf(history);

/** Compacts the history so that `oldest` is the oldest readable revision. */
export function compacted(state: KeysState, oldest: number): KeysState {
  if (oldest <= oldestRevision(state)) return state;
  const { history, deletes } = cut(state.history, oldest);
  const gone = deletes
    .filter(([key, place]) => state.deleted.get(key)?.place === place)
    .map(([key]) => key)
    .sort(ascending);
  return { ...state, history, deleted: state.deleted.withoutAll(gone) };
}

/** Compacts the history if it exceeds its count or size limit. */
export function trimmed(state: KeysState): KeysState {
  const oldest = cutFor(state.history, state.limits);
  return oldest === undefined ? state : compacted(state, oldest);
}

export const ascending = (a: ByteString, b: ByteString): number => (a < b ? -1 : 1);
