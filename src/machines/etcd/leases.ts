import { count } from '../../common/codec/codecs.ts';
import { featureLevels } from '../../common/feature-levels.ts';
import { Aborted, type Draft, getState, type States } from '../contract/draft.ts';
import { operation, unitCost } from '../contract/machine.ts';
import { noResultBytes } from '../contract/memory-estimate.ts';
import { needs } from '../contract/permission.ts';
import { refused, remedy } from '../contract/when-full.ts';
import { currentRevision } from '../kv/change.ts';
import { estimateLeaseEnds } from '../kv/costs.ts';
import { keysSlot, newestRevision, oldestRevision } from '../kv/state.ts';
import {
  type AliasTable,
  type EtcdLeaseId,
  etcdLeaseIdCodec,
  findAlias,
  fromEtcdLeaseId,
  getEtcdLeaseId,
  noLeaseId,
  pruneAliases,
  withAlias,
  withoutLiveAlias,
} from '../leases/aliases.ts';
import {
  endLeases,
  grantLease,
  type LeasesState,
  leaseKey,
  leasesSlot,
  ttlCodec,
} from '../leases/lease-table.ts';
import { needsLeases } from '../leases/permissions.ts';
import { ensureLeaseBase } from './lease-base.ts';

/** Maximum number of ended aliases that one grant or compaction drops. */
const prunedAliasesMax = 10_000;

export const getLeasesState = (states: States): LeasesState => getState(states, leasesSlot);

/** Returns the number of the live lease that etcd clients know by `id`. */
export function resolveLease(states: States, id: EtcdLeaseId): number | undefined {
  if (id === noLeaseId) return undefined;
  const { granted, aliases } = getLeasesState(states);
  const alias = aliases.live.get(id);
  if (alias !== undefined) return alias.lease;
  const number = fromEtcdLeaseId(id);
  if (number < 0 || number > Number.MAX_SAFE_INTEGER) return undefined;
  const lease = Number(number);
  // A lease with an alias is known only by that alias.
  const isKnown = granted.has(leaseKey(lease)) && findAlias(aliases, lease) === undefined;
  return isKnown ? lease : undefined;
}

/** Like `resolveLease`, but aborts the transaction if there is no such lease. */
export function requireLease(draft: Draft, id: EtcdLeaseId): number {
  const lease = resolveLease(draft.states, id);
  if (lease === undefined) throw new Aborted('leaseNotFound');
  return lease;
}

/** Grants a lease under the chosen ID, or under a generated one if `id` is 0. */
export const grantOperation = operation({
  code: 4,
  since: featureLevels.etcdApi,
  input: { id: etcdLeaseIdCodec, ttlMs: ttlCodec },
  output: { id: etcdLeaseIdCodec, lease: count(), revision: count() },
  permission: () => needs.someKeyOrLock('write'),
  proposedBy: 'client',
  isAudited: false,
  whenFull: refused,
  resultBytes: noResultBytes,
  cost: unitCost,
  apply: (draft, { id, ttlMs }) => {
    draft.require(resolveLease(draft.states, id) === undefined, 'leaseExists');
    const base = id === noLeaseId ? ensureLeaseBase(draft) : 0;
    const lease = grantLease(draft, { ttlMs, isPrivate: false }, base);
    if (id !== noLeaseId) {
      const grantedAfter = newestRevision(draft.before(keysSlot));
      const alias = { id, lease, grantedAfter, lastRevision: undefined };
      updateAliases(draft, table => withAlias(table, alias));
      dropUnusedAliases(draft);
    }
    const { aliases } = draft.get(leasesSlot);
    return { id: getEtcdLeaseId(aliases, lease), lease, revision: currentRevision(draft) };
  },
  text: ({ id, ttlMs }) => `GRANT ${ttlMs} ID ${fromEtcdLeaseId(id)}`,
});

/** Revokes one lease. Unlike `leases.revoke`, it aborts if the lease does not exist. */
export const revokeOperation = operation({
  code: 5,
  since: featureLevels.etcdApi,
  input: { id: etcdLeaseIdCodec },
  output: { revision: count() },
  permission: ({ id }, states) => {
    const lease = resolveLease(states, id);
    return needsLeases({ leases: lease === undefined ? [] : [lease] });
  },
  proposedBy: 'client',
  isAudited: false,
  whenFull: remedy,
  resultBytes: noResultBytes,
  cost: ({ id }, states) => {
    const lease = resolveLease(states, id);
    return lease === undefined ? 1 : estimateLeaseEnds([lease], states);
  },
  apply: (draft, { id }) => {
    endLeases(draft, [requireLease(draft, id)]);
    return { revision: currentRevision(draft) };
  },
  text: ({ id }) => `REVOKE ID ${fromEtcdLeaseId(id)}`,
});

/** Frees the chosen ID of an ended lease. Watches and reads of the past still report that ID. */
export function endAlias(draft: Draft, lease: number): void {
  const alias = findAlias(draft.get(leasesSlot).aliases, lease);
  if (alias === undefined) return;
  updateAliases(draft, table => withoutLiveAlias(table, alias));
  // If no key was written since the grant, none was ever attached.
  if (currentRevision(draft) === alias.grantedAfter) return;
  const lastRevision = newestRevision(draft.before(keysSlot)) + 1;
  updateAliases(draft, table => withAlias(table, { ...alias, lastRevision }));
}

export function dropUnusedAliases(draft: Draft): void {
  const oldest = oldestRevision(draft.get(keysSlot));
  updateAliases(draft, table => pruneAliases(table, oldest, prunedAliasesMax));
}

function updateAliases(draft: Draft, update: (table: AliasTable) => AliasTable): void {
  const { granted, deadlines, firstCheckpointMs, aliases } = draft.get(leasesSlot);
  draft.set(leasesSlot, { granted, deadlines, firstCheckpointMs, aliases: update(aliases) });
}
