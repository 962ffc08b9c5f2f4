import type { ValueOf } from '../../common/codec/codec.ts';
import { byteString, count, fields, list } from '../../common/codec/codecs.ts';
import { PersistentMap } from '../../common/collections/persistent-map.ts';
import { featureLevels } from '../../common/feature-levels.ts';
import { quoteToken } from '../../common/tokenize.ts';
import type { Draft } from '../contract/draft.ts';
import { operation } from '../contract/machine.ts';
import { noResultBytes } from '../contract/memory-estimate.ts';
import { needs } from '../contract/permission.ts';
import { refused } from '../contract/when-full.ts';
import { keyCodec } from '../kv/item.ts';
import { reattachKey } from '../kv/lease-index.ts';
import { keyBytes } from '../kv/memory.ts';
import type { KeyRecord } from '../kv/record.ts';
import { isReservedKey } from '../kv/reserved.ts';
import { emptyHistory } from '../kv/snapshot.ts';
import { keysSlot, newestRevision } from '../kv/state.ts';
import { dropPrivateLeases, requireSharedLease } from '../leases/lease-table.ts';
import { dropUnusedAliases } from './leases.ts';

/** The highest revision or version that can be imported. It leaves room for 3,000 restores. */
export const importedRevisionMax = 2 ** 50;
/** Maximum number of keys in one `etcd.import` operation. */
export const importedKeysMax = 500;

const counterCodec = count({ min: 1, max: importedRevisionMax });
const importedKeyCodec = fields({
  key: keyCodec,
  value: byteString(),
  version: counterCodec,
  createRevision: counterCodec,
  modRevision: counterCodec,
  /** The lease's number in this cluster, or 0 for none. */
  lease: count(),
});
export type ImportedKey = ValueOf<typeof importedKeyCodec>;

/**
 * Stores keys with the revisions and versions that they have in another store at `revision`.
 *
 * No change in the history can produce such a key, so the operation moves to a new revision, at
 * least `revision`, and compacts everything before it. A watch or a paged read that spans the
 * operation therefore gets a compaction error, and never misses a key unnoticed.
 */
export const importOperation = operation({
  code: 6,
  since: featureLevels.etcdImport,
  input: { revision: counterCodec, keys: list(importedKeyCodec, { max: importedKeysMax }) },
  output: { revision: count() },
  // The revision and the history belong to all keys, not only to the imported ones.
  permission: ({ keys }) =>
    needs.all([
      needs.keyPrefix('write', ''),
      ...keys.filter(({ lease }) => lease !== 0).map(({ lease }) => needs.lease('write', lease)),
    ]),
  proposedBy: 'clientAlone',
  isAudited: false,
  whenFull: refused,
  resultBytes: noResultBytes,
  cost: ({ keys }) => keys.length,
  apply: (draft, { revision: sourceRevision, keys }) => {
    for (const imported of keys) {
      const { createRevision, modRevision } = imported;
      const isOrdered = createRevision <= modRevision && modRevision <= sourceRevision;
      draft.require(isOrdered, 'invalidRevision');
      storeKey(draft, imported);
    }
    const state = draft.get(keysSlot);
    const revision = Math.max(sourceRevision, newestRevision(state) + 1);
    const history = emptyHistory({ oldest: revision, place: state.history.changes.end });
    draft.set(keysSlot, { ...state, history, deleted: PersistentMap.empty() });
    dropUnusedAliases(draft);
    return { revision };
  },
  text: ({ revision, keys }) => `ETCD_IMPORT ${revision} ${quoteToken(JSON.stringify(keys))}`,
});

function storeKey(draft: Draft, imported: ImportedKey): void {
  const { key, value, version, createRevision, modRevision, lease } = imported;
  draft.require(!isReservedKey(key), 'reservedKey');
  if (lease !== 0) requireSharedLease(draft, lease);
  const { keys, deleted, history, limits, attached, liveBytes } = draft.get(keysSlot);
  const previous = keys.get(key);
  const previousLease = previous?.lease ?? 0;
  const record: KeyRecord = {
    value,
    type: 'application/octet-stream',
    version,
    createRevision,
    modRevision,
    lease,
    token: 0,
    // No read follows these links, because no readable revision precedes this version.
    place: 0,
    jump: 0,
    depth: 0,
  };
  draft.set(keysSlot, {
    keys: keys.with(key, record),
    deleted,
    history,
    limits,
    attached: reattachKey(attached, key, { before: previousLease, after: lease }),
    liveBytes: liveBytes + keyBytes(key, record) - keyBytes(key, previous),
  });
  dropPrivateLeases(draft, [previousLease]);
}
