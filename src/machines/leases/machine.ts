import type { ValueOf } from '../../common/codec/codec.ts';
import { count, fields, flag, list, optional } from '../../common/codec/codecs.ts';
import { PersistentMap } from '../../common/collections/persistent-map.ts';
import {
  condition,
  kept,
  machine,
  noLeases,
  nothingDue,
  operation,
  query,
} from '../contract/machine.ts';
import {
  checkpointLeases,
  checkpointLevel,
  endLeases,
  grantLease,
  type Lease,
  type LeasesState,
  leaseKey,
  leaseOf,
  leaseOfKey,
  leasesSlot,
  remainingShape,
  ttlShape,
} from './lease-table.ts';

/** Maximum number of leases in one revoke, expire or keep-alive request. */
export const leasesPerOperationMax = 1000;
const pageMaxLeases = 10_000;
/** Estimated memory of a lease, including the deadline that the leader tracks. */
const leaseBytes = 520;

const numbers = list(count(), { max: leasesPerOperationMax });

const grant = operation({
  code: 1,
  takes: { ttlMs: ttlShape },
  gives: { lease: count(), ttlMs: ttlShape },
  apply: (draft, { ttlMs }) => ({
    lease: grantLease(draft, { ttlMs, isPrivate: false }),
    ttlMs,
  }),
  text: ({ ttlMs }) => `GRANT ${ttlMs}`,
});

/** Revokes leases at a client's request. Leases that have already ended are ignored. */
const revoke = operation({
  code: 2,
  takes: { leases: numbers },
  gives: { ended: count() },
  apply: (draft, { leases }) => ({ ended: endLeases(draft, leases) }),
  text: ({ leases }) => `REVOKE ${leases.join(' ')}`,
});

/**
 * Ends leases whose deadline has passed on the leader. A lease that was renewed in the log after
 * the leader checked survives, because its holder may already rely on that renewal.
 */
const expire = operation({
  code: 3,
  takes: {
    leases: list(fields({ lease: count(), renewals: count() }), { max: leasesPerOperationMax }),
  },
  gives: { ended: count() },
  apply: (draft, { leases }) => {
    const over = leases.filter(
      ({ lease, renewals }) => leaseOf(draft, lease)?.renewals === renewals,
    );
    return {
      ended: endLeases(
        draft,
        over.map(({ lease }) => lease),
      ),
    };
  },
  text: ({ leases }) => `EXPIRE ${leases.map(({ lease }) => lease).join(' ')}`,
});

/** Advances log time, and records the keep-alives that a later leader must honour. */
const checkpoint = operation({
  code: 4,
  since: checkpointLevel,
  takes: { keptAlive: numbers },
  gives: {},
  apply: (draft, { keptAlive }) => {
    checkpointLeases(draft, keptAlive);
    return {};
  },
  text: ({ keptAlive }) => ['CHECKPOINT', ...keptAlive].join(' '),
});

const alive = condition({
  code: 1,
  takes: { lease: count() },
  holds: (draft, { lease }) => leaseOf(draft, lease) !== undefined,
});

/** A lease as returned by queries. */
const toldLease = fields({
  lease: count(),
  ttlMs: ttlShape,
  isPrivate: flag,
  /** Remaining TTL. Only the leader knows it. */
  remainingMs: optional(count()),
});

const told = (
  key: string,
  { ttlMs, isPrivate }: Lease,
  leaseRemainingMs: (lease: number) => number | undefined,
): ValueOf<typeof toldLease> => {
  const lease = leaseOfKey(key);
  return { lease, ttlMs, isPrivate, remainingMs: leaseRemainingMs(lease) };
};

/** Lists leases in ID order, starting at `start`. */
const page = query({
  takes: { start: count(), limit: count({ min: 1, max: pageMaxLeases }) },
  gives: { leases: list(toldLease), next: optional(count()), count: count() },
  answer: ({ granted }: LeasesState, { start, limit }, view) => {
    const leases: ValueOf<typeof toldLease>[] = [];
    for (const [key, lease] of granted.entries(leaseKey(start))) {
      if (leases.length === limit) {
        return { leases, next: leaseOfKey(key), count: granted.size };
      }
      leases.push(told(key, lease, of => view.leaseRemainingMs(of)));
    }
    return { leases, next: undefined, count: granted.size };
  },
});

const get = query({
  takes: { lease: count() },
  gives: { found: optional(toldLease) },
  answer: ({ granted }: LeasesState, { lease }, view) => {
    const known = granted.get(leaseKey(lease));
    const found = known && told(leaseKey(lease), known, of => view.leaseRemainingMs(of));
    return { found };
  },
});

/**
 * Restarts the TTL of each lease. Only the leader serves this query, because it tracks the exact
 * deadlines. `ttlMs` is 0 for a lease that has ended.
 */
const keepAlive = query({
  takes: { leases: numbers },
  gives: {
    leases: list(fields({ lease: count(), ttlMs: remainingShape }), {
      max: leasesPerOperationMax,
    }),
  },
});

/** The lease state machine. Keys and locks can be attached to a lease and are deleted with it. */
export const leases = machine(leasesSlot, {
  code: 3,
  since: 1,
  operations: { grant, revoke, expire, checkpoint },
  conditions: { alive },
  queries: { list: page, get, keepAlive },
  due: nothingDue,
  leaseEnded: noLeases,
  parts: {
    granted: kept({
      row: fields({ lease: count(), ttlMs: ttlShape, isPrivate: flag, renewals: count() }),
      capture: (granted: PersistentMap<Lease>) => rowsOf(granted),
      restore: rows =>
        PersistentMap.fromSorted(
          rows.map(({ lease, ...value }) => [leaseKey(lease), value] as const),
        ),
    }),
    // Both are empty before the first checkpoint, so older members can read the snapshot.
    deadlines: kept({
      row: fields({ lease: count(), atMs: count() }),
      *capture(deadlines: LeasesState['deadlines']) {
        for (const [key, { atMs }] of deadlines.entries()) yield { lease: leaseOfKey(key), atMs };
      },
      restore: rows =>
        PersistentMap.fromSorted(
          rows.map(({ lease, atMs }) => [leaseKey(lease), { atMs }] as const),
        ),
    }),
    firstCheckpointMs: kept({
      row: count(),
      capture: (atMs: number | undefined) => (atMs === undefined ? [] : [atMs]),
      restore: rows => rows.at(-1),
    }),
  },
  changes: undefined,
  // Lease IDs come from the shared token counter, which a restore advances. Deadlines are dropped,
  // because the backup lacks later keep-alives.
  raised: ({ granted }) => ({ ...leasesSlot.create(), granted }),
  memoryBytes: ({ granted }) => granted.size * leaseBytes,
  figures: ({ granted }) => ({ leases: granted.size }),
});

function* rowsOf(granted: PersistentMap<Lease>): Generator<Lease & { readonly lease: number }> {
  for (const [key, value] of granted.entries()) yield { lease: leaseOfKey(key), ...value };
}
