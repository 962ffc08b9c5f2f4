import { type ModelDraft, withKey } from '../model-draft.ts';

export type KeyData = {
  readonly value: string;
  readonly type: string;
  readonly version: number;
  readonly createRevision: number;
  readonly modRevision: number;
  /** The lease ID, or 0 for no lease. */
  readonly lease: number;
};
export type LockData = {
  readonly holder: string;
  readonly token: number;
  readonly lease: number;
  readonly revision: number;
};
export type WaiterData = {
  readonly holder: string;
  readonly ticket: number;
  readonly lease: number;
};
export type KeysData = {
  readonly keys: ReadonlyMap<string, KeyData>;
  readonly locks: ReadonlyMap<string, LockData>;
  readonly waitQueues: ReadonlyMap<string, readonly WaiterData[]>;
  readonly revision: number;
  readonly oldestRevision: number;
  /** The maximum number of revisions to retain. */
  readonly revisionsMax: number;
  /** Whether the current transaction has changed anything. */
  readonly hasChanges: boolean;
  /** The keys changed by the current transaction, in order of first change. */
  readonly touched: readonly string[];
};

export const emptyKeysData: KeysData = {
  keys: new Map(),
  locks: new Map(),
  waitQueues: new Map(),
  revision: 0,
  oldestRevision: 0,
  revisionsMax: 100_000,
  hasChanges: false,
  touched: [],
};

export const getKeysData = (draft: ModelDraft): KeysData => draft.get('keys');

/** Returns the current revision, including the changes of the transaction in progress. */
export function getRevision(draft: ModelDraft): number {
  const { revision, hasChanges } = getKeysData(draft);
  return revision + (hasChanges ? 1 : 0);
}

export function markChanged(draft: ModelDraft, patch: Partial<KeysData>): void {
  draft.change<KeysData>('keys', { ...patch, hasChanges: true });
}

export function writeKey(
  draft: ModelDraft,
  key: string,
  fields: Pick<KeyData, 'value' | 'type' | 'lease'>,
): KeyData {
  markChanged(draft, {});
  const { keys } = getKeysData(draft);
  const previousRecord = keys.get(key);
  const modRevision = getRevision(draft);
  const { version = 0, createRevision = modRevision } = previousRecord ?? {};
  const record = { ...fields, version: version + 1, createRevision, modRevision };
  markChanged(draft, { keys: withKey(keys, key, record), touched: addChangedKeys(draft, [key]) });
  return record;
}

export function removeKeys(draft: ModelDraft, removedKeys: readonly string[]): void {
  if (removedKeys.length === 0) return;
  const keys = new Map(getKeysData(draft).keys);
  for (const key of removedKeys) keys.delete(key);
  markChanged(draft, { keys, touched: addChangedKeys(draft, removedKeys) });
}

const addChangedKeys = (draft: ModelDraft, keys: readonly string[]): readonly string[] => [
  ...new Set([...getKeysData(draft).touched, ...keys]),
];

export type KeyBounds = { readonly start: string; readonly end: string };
export type KeyRow = readonly [key: string, record: KeyData];

export const listRows = (keys: ReadonlyMap<string, KeyData>, { start, end }: KeyBounds): KeyRow[] =>
  [...keys]
    .filter(([key]) => key >= start && (end === '' || key < end))
    .sort(([a], [b]) => (a < b ? -1 : 1));

/** Converts a stored key and its record to the format used in responses. */
export const toItem = ([key, record]: KeyRow, withValue: boolean, ttlMs?: number) => ({
  key,
  value: withValue ? record.value : undefined,
  type: record.type,
  version: record.version,
  createRevision: record.createRevision,
  modRevision: record.modRevision,
  bytes: record.value.length,
  lease: record.lease === 0 ? undefined : record.lease,
  ttlMs,
  token: undefined,
});

/** Compacts old key revisions when their number exceeds the limit, keeping 80% of the limit. */
export function compactHistory(draft: ModelDraft): void {
  const { revision, oldestRevision, revisionsMax } = getKeysData(draft);
  if (revision - oldestRevision <= revisionsMax) return;
  const newOldestRevision = Math.min(revision - 1, revision - Math.floor(0.8 * revisionsMax));
  draft.change<KeysData>('keys', { oldestRevision: Math.max(oldestRevision, newOldestRevision) });
}
