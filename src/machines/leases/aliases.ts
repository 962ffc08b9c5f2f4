import { type ByteString, toBuffer, toByteString } from '../../common/codec/byte-string.ts';
import type { ValueOf } from '../../common/codec/codec.ts';
import { byteString, count, fields, optional } from '../../common/codec/codecs.ts';
import { PersistentMap } from '../../common/collections/persistent-map.ts';
import { persisted } from '../contract/machine.ts';

/*
 * An etcd client may choose any non-zero int64 as the ID of its lease. The lease still gets a number
 * from the token counter, and the chosen ID becomes its alias.
 */

/** A lease ID of the etcd API: an int64 as 8 big-endian bytes, because it may exceed 2^53. */
export type EtcdLeaseId = ByteString;
export const etcdLeaseIdCodec = byteString({ min: 8, max: 8 });

export function toEtcdLeaseId(id: bigint | number): EtcdLeaseId {
  const bytes = Buffer.alloc(8);
  bytes.writeBigInt64BE(BigInt(id));
  return toByteString(bytes);
}
export const fromEtcdLeaseId = (id: EtcdLeaseId): bigint => toBuffer(id).readBigInt64BE();
export const noLeaseId = toEtcdLeaseId(0);

const aliasCodec = fields({
  id: etcdLeaseIdCodec,
  lease: count(),
  /** The newest revision before the grant. */
  grantedAfter: count(),
  /** Once the lease has ended: the last revision whose changes can mention it. */
  lastRevision: optional(count()),
});
type Alias = ValueOf<typeof aliasCodec>;

export type AliasTable = {
  /** The aliases of live leases, by chosen ID. */
  readonly live: PersistentMap<Alias>;
  /** The aliases of ended leases that the key history may mention, oldest first. */
  readonly ended: PersistentMap<Alias>;
  /** Both kinds, by lease number. */
  readonly byLease: PersistentMap<Alias>;
};

export const emptyAliasTable: AliasTable = {
  live: PersistentMap.empty(),
  ended: PersistentMap.empty(),
  byLease: PersistentMap.empty(),
};

/** Estimated memory of one alias. */
export const bytesPerAlias = 240;

const endedKey = ({ lastRevision = 0, lease }: Alias): string =>
  `${toEtcdLeaseId(lastRevision)}${toEtcdLeaseId(lease)}`;

export function withAlias({ live, ended, byLease }: AliasTable, alias: Alias): AliasTable {
  const isLive = alias.lastRevision === undefined;
  return {
    live: isLive ? live.with(alias.id, alias) : live,
    ended: isLive ? ended : ended.with(endedKey(alias), alias),
    byLease: byLease.with(toEtcdLeaseId(alias.lease), alias),
  };
}

export const withoutLiveAlias = (table: AliasTable, { id, lease }: Alias): AliasTable => ({
  live: table.live.without(id),
  ended: table.ended,
  byLease: table.byLease.without(toEtcdLeaseId(lease)),
});

/** Drops at most `limit` ended aliases that no change after `oldestRevision` mentions. */
export function pruneAliases(table: AliasTable, oldestRevision: number, limit: number): AliasTable {
  let { ended, byLease } = table;
  for (const [key, { lease, lastRevision = 0 }] of table.ended.entries()) {
    if (lastRevision > oldestRevision || table.ended.size - ended.size === limit) break;
    ended = ended.without(key);
    byLease = byLease.without(toEtcdLeaseId(lease));
  }
  return ended === table.ended ? table : { live: table.live, ended, byLease };
}

export const findAlias = ({ byLease }: AliasTable, lease: number): Alias | undefined =>
  byLease.size === 0 ? undefined : byLease.get(toEtcdLeaseId(lease));

/** Whether a client has chosen this number as the ID of a live lease. */
export const isChosenId = ({ live }: AliasTable, lease: number): boolean =>
  live.size > 0 && live.has(toEtcdLeaseId(lease));

/** Returns the ID under which etcd clients know a lease, or `noLeaseId` for lease 0. */
export const getEtcdLeaseId = (table: AliasTable, lease: number): EtcdLeaseId =>
  lease === 0 ? noLeaseId : (findAlias(table, lease)?.id ?? toEtcdLeaseId(lease));

/** A restore empties the key history, so only the live aliases are still needed. */
export const restoreAliases = ({ live }: AliasTable): AliasTable =>
  live.values().reduce(withAlias, emptyAliasTable);

/** Writes no records below feature level 7, so older servers can still read the snapshot. */
export const aliasSection = persisted({
  row: aliasCodec,
  *capture({ byLease }: AliasTable) {
    for (const [, alias] of byLease.entries()) yield alias;
  },
  restore: rows => rows.reduce(withAlias, emptyAliasTable),
});
