import type { ValueOf } from '../../common/codec/codec.ts';
import { count, fields, flag, list, optional } from '../../common/codec/codecs.ts';
import { PersistentMap } from '../../common/collections/persistent-map.ts';
import { featureLevels } from '../../common/feature-levels.ts';
import {
  condition,
  machine,
  noLeases,
  noTimers,
  operation,
  persisted,
  query,
  unitCost,
} from '../contract/machine.ts';
import { noResultBytes } from '../contract/memory-estimate.ts';
import { needs } from '../contract/permission.ts';
import { maintenanceRemedy, refused, remedy, remedyWithReserve } from '../contract/when-full.ts';
import { aliasSection, bytesPerAlias, etcdLeaseIdCodec, restoreAliases } from './aliases.ts';
import {
  checkpointLeases,
  endLeases,
  getLease,
  grantLease,
  type Lease,
  type LeasesState,
  leaseKey,
  leasesSlot,
  parseLeaseKey,
  remainingTtlCodec,
  ttlCodec,
} from './lease-table.ts';
import { needsLeaseStatus, needsLeases } from './permissions.ts';

/** Maximum number of leases in one revoke, expire or keep-alive request. */
export const leasesPerOperationMax = 1000;
const pageMaxLeases = 10_000;
/** Estimated memory of a lease, including the deadline that the leader tracks. */
const bytesPerLease = 520;

const leaseIdsCodec = list(count(), { max: leasesPerOperationMax });

const grantOperation = operation({
  code: 1,
  since: featureLevels.initial,
  input: { ttlMs: ttlCodec },
  output: { lease: count(), ttlMs: ttlCodec },
  permission: () => needs.someKeyOrLock('write'),
  proposedBy: 'client',
  isAudited: false,
  whenFull: refused,
  resultBytes: noResultBytes,
  cost: unitCost,
  apply: (draft, { ttlMs }) => ({
    lease: grantLease(draft, { ttlMs, isPrivate: false }),
    ttlMs,
  }),
  text: ({ ttlMs }) => `GRANT ${ttlMs}`,
});

/** Revokes leases at a client's request. Leases that have already ended are ignored. */
const revokeOperation = operation({
  code: 2,
  since: featureLevels.initial,
  input: { leases: leaseIdsCodec },
  output: { ended: count() },
  permission: needsLeases,
  proposedBy: 'client',
  isAudited: false,
  whenFull: remedyWithReserve,
  resultBytes: noResultBytes,
  cost: ({ leases }, states, estimateLeaseEnds) => estimateLeaseEnds(leases, states),
  apply: (draft, { leases }) => ({ ended: endLeases(draft, leases) }),
  text: ({ leases }) => `REVOKE ${leases.join(' ')}`,
});

/**
 * Ends leases whose deadline has passed on the leader. A lease that was renewed in the log after
 * the leader checked survives, because its holder may already rely on that renewal.
 */
const expireOperation = operation({
  code: 3,
  since: featureLevels.initial,
  input: {
    leases: list(fields({ lease: count(), renewals: count() }), { max: leasesPerOperationMax }),
  },
  output: { ended: count() },
  permission: needs.server,
  proposedBy: 'leader',
  isAudited: false,
  whenFull: remedy,
  resultBytes: noResultBytes,
  cost: ({ leases }, states, estimateLeaseEnds) =>
    estimateLeaseEnds(
      leases.map(({ lease }) => lease),
      states,
    ),
  apply: (draft, { leases }) => {
    const expiredLeases = leases.filter(
      ({ lease, renewals }) => getLease(draft, lease)?.renewals === renewals,
    );
    return {
      ended: endLeases(
        draft,
        expiredLeases.map(({ lease }) => lease),
      ),
    };
  },
  text: ({ leases }) => `EXPIRE ${leases.map(({ lease }) => lease).join(' ')}`,
});

/** Advances the replicated clock, and records the keep-alives that a later leader must honour. */
const checkpointOperation = operation({
  code: 4,
  since: featureLevels.leaseCheckpoints,
  input: { keptAlive: leaseIdsCodec },
  output: {},
  permission: needs.server,
  proposedBy: 'leader',
  isAudited: false,
  whenFull: maintenanceRemedy,
  resultBytes: noResultBytes,
  cost: ({ keptAlive }) => keptAlive.length,
  apply: (draft, { keptAlive }) => {
    checkpointLeases(draft, keptAlive);
    return {};
  },
  text: ({ keptAlive }) => ['CHECKPOINT', ...keptAlive].join(' '),
});

const leaseAliveCondition = condition({
  code: 1,
  input: { lease: count() },
  permission: needsLeaseStatus,
  cost: unitCost,
  holds: (draft, { lease }) => getLease(draft, lease) !== undefined,
});

/** A lease as returned by queries. */
const leaseInfoCodec = fields({
  lease: count(),
  ttlMs: ttlCodec,
  isPrivate: flag,
  /** Remaining TTL. Only the leader knows it. */
  remainingMs: optional(count()),
});

const describeLease = (
  key: string,
  { ttlMs, isPrivate }: Lease,
  leaseRemainingMs: (lease: number) => number | undefined,
): ValueOf<typeof leaseInfoCodec> => {
  const lease = parseLeaseKey(key);
  return { lease, ttlMs, isPrivate, remainingMs: leaseRemainingMs(lease) };
};

/** Lists leases in ID order, starting at `start`. */
const listLeases = query({
  input: { start: count(), limit: count({ min: 1, max: pageMaxLeases }) },
  output: { leases: list(leaseInfoCodec), next: optional(count()), count: count() },
  permission: () => needs.keyPrefix('read', ''),
  cost: ({ granted }: LeasesState, { limit }) => Math.min(limit, granted.size),
  execute: ({ granted: liveLeases }: LeasesState, { start, limit }, queryContext) => {
    const leases: ValueOf<typeof leaseInfoCodec>[] = [];
    for (const [key, lease] of liveLeases.entries(leaseKey(start))) {
      if (leases.length === limit) {
        return { leases, next: parseLeaseKey(key), count: liveLeases.size };
      }
      leases.push(describeLease(key, lease, id => queryContext.leaseRemainingMs(id)));
    }
    return { leases, next: undefined, count: liveLeases.size };
  },
});

const getLeaseQuery = query({
  input: { lease: count() },
  output: { found: optional(leaseInfoCodec) },
  permission: needsLeaseStatus,
  cost: unitCost,
  execute: ({ granted: liveLeases }: LeasesState, { lease }, queryContext) => {
    const existingLease = liveLeases.get(leaseKey(lease));
    const leaseInfo =
      existingLease &&
      describeLease(leaseKey(lease), existingLease, id => queryContext.leaseRemainingMs(id));
    return { found: leaseInfo };
  },
});

/** Finds the lease that an etcd client granted under an ID of its choice. */
const chosenIdQuery = query({
  input: { id: etcdLeaseIdCodec },
  output: { lease: optional(count()) },
  permission: needsLeaseStatus,
  cost: unitCost,
  execute: ({ aliases }: LeasesState, { id }) => ({ lease: aliases.live.get(id)?.lease }),
});

const unqueuedRenewalsMax = 256;

/**
 * Restarts the TTL of each lease. Only the leader serves this query, because it tracks the exact
 * deadlines. `ttlMs` is 0 for a lease that has ended.
 */
const keepAliveQuery = query({
  input: { leases: leaseIdsCodec },
  output: {
    leases: list(fields({ lease: count(), ttlMs: remainingTtlCodec }), {
      max: leasesPerOperationMax,
    }),
  },
  permission: needsLeases,
  // Only a large batch takes turns, so that renewals do not wait behind other reads.
  cost: (_, { leases }) => (leases.length <= unqueuedRenewalsMax ? 1 : leases.length),
});

/** The lease state machine. Keys and locks can be attached to a lease and are deleted with it. */
export const leases = machine(leasesSlot, {
  code: 3,
  since: featureLevels.initial,
  operations: {
    grant: grantOperation,
    revoke: revokeOperation,
    expire: expireOperation,
    checkpoint: checkpointOperation,
  },
  conditions: { alive: leaseAliveCondition },
  queries: {
    list: listLeases,
    get: getLeaseQuery,
    keepAlive: keepAliveQuery,
    byChosenId: chosenIdQuery,
  },
  timerRule: noTimers,
  leasesEnded: noLeases,
  parts: {
    granted: persisted({
      row: fields({ lease: count(), ttlMs: ttlCodec, isPrivate: flag, renewals: count() }),
      capture: (liveLeases: PersistentMap<Lease>) => toRows(liveLeases),
      restore: rows =>
        PersistentMap.fromSorted(
          rows.map(({ lease, ...value }) => [leaseKey(lease), value] as const),
        ),
    }),
    // `deadlines` and `firstCheckpointMs` write no records before the first checkpoint, so older
    // servers can still read the snapshot.
    deadlines: persisted({
      row: fields({ lease: count(), atMs: count() }),
      *capture(deadlines: LeasesState['deadlines']) {
        for (const [key, { atMs }] of deadlines.entries())
          yield { lease: parseLeaseKey(key), atMs };
      },
      restore: rows =>
        PersistentMap.fromSorted(
          rows.map(({ lease, atMs }) => [leaseKey(lease), { atMs }] as const),
        ),
    }),
    firstCheckpointMs: persisted({
      row: count(),
      capture: (atMs: number | undefined) => (atMs === undefined ? [] : [atMs]),
      restore: rows => rows.at(-1),
    }),
    aliases: aliasSection,
  },
  changes: undefined,
  // Lease IDs come from the shared token counter, which a restore advances. Deadlines are dropped,
  // because the backup lacks later keep-alives.
  afterRestore: ({ granted: liveLeases, aliases }) => ({
    ...leasesSlot.create(),
    granted: liveLeases,
    aliases: restoreAliases(aliases),
  }),
  counters: {},
  countData: ({ granted }) => ({ leases: granted.size }),
  memoryBytes: ({ granted: liveLeases, aliases }) =>
    liveLeases.size * bytesPerLease + aliases.byLease.size * bytesPerAlias,
  metrics: ({ granted: liveLeases }) => ({ leases: liveLeases.size }),
});

function* toRows(liveLeases: PersistentMap<Lease>): Generator<Lease & { readonly lease: number }> {
  for (const [key, value] of liveLeases.entries()) yield { lease: parseLeaseKey(key), ...value };
}
