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

/** Leases that one operation ends, or one request keeps alive. */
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

/** Somebody wants these to end. Those that are over already do no harm. */
const revoke = operation({
  code: 2,
  takes: { leases: numbers },
  gives: { ended: count() },
  apply: (draft, { leases }) => ({ ended: endLeases(draft, leases) }),
  text: ({ leases }) => `REVOKE ${leases.join(' ')}`,
});

/**
 * The leader has seen these leases pass their end. One that the log has renewed since the leader
 * looked goes on: its renewal stands before this in the log, and its holder may know of it.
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

/** A lease as it is told. */
const toldLease = fields({
  lease: count(),
  ttlMs: ttlShape,
  isPrivate: flag,
  /** What it has left, where that is known. */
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

/** Leases by number, from `start` on. */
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
 * Each lease has its full time again. Only the leader answers, because it tracks the exact
 * deadlines. `ttlMs` is 0 for a lease that is over.
 */
const keepAlive = query({
  takes: { leases: numbers },
  gives: {
    leases: list(fields({ lease: count(), ttlMs: remainingShape }), {
      max: leasesPerOperationMax,
    }),
  },
});

/** What keys, locks, and later claims and instances hang on. */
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
  // Their numbers come from the counter of the whole state, which is raised for all.
  // Deadlines are dropped, because the backup lacks later keep-alives.
  raised: ({ granted }) => ({ ...leasesSlot.create(), granted }),
  memoryBytes: ({ granted }) => granted.size * leaseBytes,
  figures: ({ granted }) => ({ leases: granted.size }),
});

function* rowsOf(granted: PersistentMap<Lease>): Generator<Lease & { readonly lease: number }> {
  for (const [key, value] of granted.entries()) yield { lease: leaseOfKey(key), ...value };
}
