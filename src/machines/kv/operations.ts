import { type ByteString, endOfKey } from '../../common/codec/byte-string.ts';
import { byteString, count, flag, integer, list, optional } from '../../common/codec/codecs.ts';
import { featureLevels } from '../../common/feature-levels.ts';
import { collectRows, rowsPerStep, type Steps } from '../../common/steps.ts';
import { Aborted, type Draft } from '../contract/draft.ts';
import { operation, stepwiseOperation, unitCost } from '../contract/machine.ts';
import { noResultBytes, resultWeights, stringBytes } from '../contract/memory-estimate.ts';
import { needs } from '../contract/permission.ts';
import { maintenanceRemedy, refused, remedy, remedyWithReserve } from '../contract/when-full.ts';
import {
  dropPrivateLeases,
  getLease,
  grantLease,
  renewLease,
  requireSharedLease,
  ttlCodec,
} from '../leases/lease-table.ts';
import { countScannedKeys, currentRevision, deleteKeys, writeKey } from './change.ts';
import { countRangeRows, estimateCompaction, estimateDeletion } from './costs.ts';
import {
  contentTypeCodec,
  type Item,
  itemCodec,
  keyCodec,
  rangeBoundCodec,
  revisionCodec,
  toItem,
} from './item.ts';
import { formatDelete, formatIncrement, formatPut, formatRange } from './operation-text.ts';
import { needsKey, needsRangeRead, needsRangeWrite, withLease } from './permissions.ts';
import type { KeyRecord } from './record.ts';
import { isReservedKey, type KeyRange, toKeyRange } from './reserved.ts';
import { countKeys, type KeyEntry, scanKeys, takeKeys } from './select.ts';
import {
  compactToRevision,
  enforceHistoryLimits,
  keysSlot,
  newestRevision,
  oldestRevision,
} from './state.ts';

/** Maximum number of keys that one operation returns. */
const resultItemsMax = 10_000;
/** Result size charged for each item after the first, in addition to its key and value. */
const itemOverheadBytes = 64;

const optionalTtlCodec = optional(ttlCodec);
const revisionFields = { revision: revisionCodec };

export const putKey = operation({
  code: 1,
  since: featureLevels.initial,
  input: {
    key: keyCodec,
    value: byteString(),
    type: contentTypeCodec,
    /** The key expires this long after its last renewal. */
    ttlMs: optionalTtlCodec,
    /** The key is deleted when this lease ends. */
    lease: optional(count({ min: 1 })),
    wantsPrevious: flag,
  },
  output: { ...revisionFields, item: itemCodec, previous: optional(itemCodec) },
  permission: ({ key, lease, wantsPrevious }) =>
    withLease(needsRangeWrite({ start: key, end: endOfKey(key) }, wantsPrevious), lease),
  proposedBy: 'client',
  isAudited: false,
  whenFull: refused,
  resultBytes: ({ item }) => item.key.length + stringBytes(item.type),
  cost: unitCost,
  apply: (draft, { key, value, type, ttlMs, lease, wantsPrevious }) => {
    requireUserKey(draft, key);
    const previousRecord = draft.get(keysSlot).keys.get(key);
    const previousItem =
      wantsPrevious && previousRecord
        ? toResultItem(draft, [key, previousRecord], true)
        : undefined;
    const leaseId = resolveLease(draft, previousRecord, { ttlMs, lease });
    const record = writeKey(draft, key, previousRecord, { value, type, lease: leaseId, token: 0 });
    if (previousRecord !== undefined && previousRecord.lease !== leaseId)
      dropPrivateLeases(draft, [previousRecord.lease]);
    const item = toItem(key, record, { withValue: false, ttlMs });
    return { revision: currentRevision(draft), item, previous: previousItem };
  },
  text: formatPut,
});

function requireUserKey(draft: Draft, key: ByteString): void {
  draft.require(!isReservedKey(key), 'reservedKey');
}

/**
 * Returns the lease to attach a key to. If a TTL is given and the key already has a lease of its
 * own, that lease is renewed.
 */
function resolveLease(
  draft: Draft,
  previousRecord: KeyRecord | undefined,
  { ttlMs, lease }: { readonly ttlMs: number | undefined; readonly lease: number | undefined },
): number {
  draft.require(ttlMs === undefined || lease === undefined, 'ttlAndLease');
  if (lease !== undefined) {
    requireSharedLease(draft, lease);
    return lease;
  }
  if (ttlMs === undefined) return 0;
  const existingLease = previousRecord?.lease ?? 0;
  if (!getLease(draft, existingLease)?.isPrivate)
    return grantLease(draft, { ttlMs, isPrivate: true });
  renewLease(draft, existingLease, ttlMs);
  return existingLease;
}

export const deleteRange = stepwiseOperation({
  code: 2,
  since: featureLevels.initial,
  input: { start: rangeBoundCodec, end: rangeBoundCodec, wantsPrevious: flag },
  output: { ...revisionFields, deleted: count(), previous: list(itemCodec) },
  permission: input => needsRangeWrite(input, input.wantsPrevious),
  proposedBy: 'client',
  isAudited: false,
  whenFull: remedyWithReserve,
  resultBytes: ({ previous }) => previous.length * resultWeights.object,
  cost: estimateDeletion,
  *apply(draft, { wantsPrevious, ...bounds }) {
    const range = toKeyRange(bounds);
    requireUserKey(draft, range.start);
    const matchedEntries = yield* scanRange(draft, range);
    const previousItems = wantsPrevious ? toResultItems(draft, matchedEntries, true) : [];
    yield* deleteEntries(draft, matchedEntries);
    return {
      revision: currentRevision(draft),
      deleted: matchedEntries.length,
      previous: previousItems,
    };
  },
  text: formatDelete,
});

/** Returns the keys of a range, and counts them towards the transaction's scan limit. */
export function* scanRange(draft: Draft, range: KeyRange): Steps<KeyEntry[]> {
  const state = draft.get(keysSlot);
  // Counting does not scan, so a range that is too large is refused cheaply.
  countScannedKeys(draft, countKeys(state, range));
  return yield* collectRows(scanKeys(state, range));
}

/** Deletes existing keys, which must be in ascending order, and the leases of their own TTLs. */
export function* deleteEntries(draft: Draft, entries: readonly KeyEntry[]): Steps<void> {
  for (let start = 0; start < entries.length; start += rowsPerStep) {
    if (start > 0) yield;
    const chunk = entries.slice(start, start + rowsPerStep);
    deleteKeys(draft, chunk);
    dropPrivateLeases(
      draft,
      chunk.map(([, { lease }]) => lease),
    );
  }
}

/**
 * Builds the result items and counts them towards the result size limit. The first item counts only
 * with its value; the others also with their key and a fixed overhead.
 */
const toResultItems = (
  draft: Draft,
  matchedEntries: readonly KeyEntry[],
  withValue: boolean,
): Item[] =>
  matchedEntries.map((entry, index) => {
    if (index > 0) draft.addResultBytes(entry[0].length + itemOverheadBytes);
    return toResultItem(draft, entry, withValue);
  });

function toResultItem(draft: Draft, [key, record]: KeyEntry, withValue: boolean): Item {
  if (withValue) draft.addResultBytes(record.value.length);
  return toItem(key, record, { withValue });
}

export const range = operation({
  code: 3,
  since: featureLevels.initial,
  input: {
    start: rangeBoundCodec,
    end: rangeBoundCodec,
    limit: count({ max: resultItemsMax }),
    withValues: flag,
  },
  output: { ...revisionFields, count: count(), items: list(itemCodec) },
  permission: needsRangeRead,
  proposedBy: 'client',
  isAudited: false,
  whenFull: remedy,
  resultBytes: ({ items }) => items.length * resultWeights.object,
  cost: (input, states) => Math.min(input.limit, countRangeRows(input, states)),
  apply: (draft, { limit, withValues, ...bounds }) => {
    const state = draft.get(keysSlot);
    const keyRange = toKeyRange(bounds);
    const matchedEntries = takeKeys(state, keyRange, limit);
    return {
      revision: currentRevision(draft),
      count: countKeys(state, keyRange),
      items: toResultItems(draft, matchedEntries, withValues),
    };
  },
  text: formatRange,
});

const integerMax = 2n ** 63n - 1n;
const integerMin = -(2n ** 63n);
const integerPattern = /^-?\d{1,19}$/;

/** Increments a decimal 64-bit integer. An absent key counts as 0. The key keeps its lease. */
export const incrementKey = operation({
  code: 4,
  since: featureLevels.initial,
  input: { key: keyCodec, by: integer },
  output: { ...revisionFields, item: itemCodec },
  permission: ({ key }) => needs.all([needsKey('write', key), needsKey('read', key)]),
  proposedBy: 'client',
  isAudited: false,
  whenFull: refused,
  resultBytes: ({ item }) => item.key.length + stringBytes(item.type),
  cost: unitCost,
  apply: (draft, { key, by: delta }) => {
    requireUserKey(draft, key);
    const previousRecord = draft.get(keysSlot).keys.get(key);
    const text = previousRecord?.value ?? '0';
    draft.require(integerPattern.test(text), 'notANumber');
    const sum = BigInt(text) + BigInt(delta);
    draft.require(sum <= integerMax && sum >= integerMin, 'outOfRange');
    const { type = 'text/plain', lease = 0 } = previousRecord ?? {};
    const value = String(sum) as ByteString;
    const record = writeKey(draft, key, previousRecord, { value, type, lease, token: 0 });
    return { revision: currentRevision(draft), item: toItem(key, record, { withValue: true }) };
  },
  text: formatIncrement,
});

const historyBoundsFields = { ...revisionFields, oldest: revisionCodec };

/** Compacts the key history, so that `revision` becomes the oldest readable revision. */
export const compactKeyHistory = operation({
  code: 5,
  since: featureLevels.initial,
  input: { revision: revisionCodec },
  output: historyBoundsFields,
  permission: needs.admin,
  proposedBy: 'client',
  isAudited: true,
  whenFull: remedyWithReserve,
  resultBytes: noResultBytes,
  cost: ({ revision }, states) => estimateCompaction(revision, states),
  apply: (draft, { revision }) => {
    const state = draft.get(keysSlot);
    if (revision > newestRevision(state)) throw new Aborted('futureRevision');
    draft.set(keysSlot, compactToRevision(state, revision));
    return getHistoryBounds(draft);
  },
  text: ({ revision }) => `COMPACT ${revision}`,
});

const getHistoryBounds = (
  draft: Draft,
): { readonly revision: number; readonly oldest: number } => ({
  revision: currentRevision(draft),
  oldest: oldestRevision(draft.get(keysSlot)),
});

/** Sets the history retention limits. */
export const limit = operation({
  code: 6,
  since: featureLevels.initial,
  input: {
    /** The maximum number of revisions to retain. */
    setsMax: count({ min: 1 }),
    bytesMax: count({ min: 1 }),
    ageMs: count(),
  },
  output: historyBoundsFields,
  permission: needs.server,
  proposedBy: 'leader',
  isAudited: false,
  whenFull: maintenanceRemedy,
  resultBytes: noResultBytes,
  cost: (_, states) => estimateCompaction(Number.MAX_SAFE_INTEGER, states),
  apply: (draft, limits) => {
    draft.set(keysSlot, enforceHistoryLimits({ ...draft.get(keysSlot), limits }));
    return getHistoryBounds(draft);
  },
  text: ({ setsMax, bytesMax, ageMs }) => `KEEP ${setsMax} ${bytesMax} ${ageMs}`,
});
