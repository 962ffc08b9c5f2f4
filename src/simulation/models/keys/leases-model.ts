import { keepAliveMarginMs } from '../../../machines/leases/lease-table.ts';
import type { Random } from '../../core/random.ts';
import type { GeneratorContext, MachineModel } from '../model.ts';
import { ModelAborted, type ModelDraft, withKey } from '../model-draft.ts';

export type LeaseData = {
  readonly ttlMs: number;
  readonly isPrivate: boolean;
  readonly renewals: number;
};
type LeasesData = {
  readonly granted: ReadonlyMap<number, LeaseData>;
  /**
   * Expiry times by lease ID, on the clock derived from log entry timestamps. Undefined until a
   * leader first writes lease deadlines to the log.
   */
  readonly deadlines?: ReadonlyMap<number, number>;
  /** The IDs that etcd clients have chosen, by lease, including the leases that have ended. */
  readonly chosenIds?: ReadonlyMap<number, bigint>;
};

export const readDeadlines = (draft: ModelDraft): LeasesData['deadlines'] =>
  draft.get<LeasesData>('leases').deadlines;

function checkpointDeadlines(draft: ModelDraft, keptAliveLeases: readonly number[]): void {
  const deadlines = new Map(readDeadlines(draft));
  for (const [lease, { ttlMs }] of getLeases(draft)) {
    if (keptAliveLeases.includes(lease))
      deadlines.set(lease, draft.at.nowMs + ttlMs + keepAliveMarginMs);
    else if (!deadlines.has(lease)) deadlines.set(lease, draft.at.nowMs + ttlMs);
  }
  draft.change<LeasesData>('leases', { deadlines });
}

function updateDeadline(draft: ModelDraft, lease: number, value: LeaseData | undefined): void {
  const deadlines = readDeadlines(draft);
  if (deadlines === undefined) return;
  const isTtlShortened = (value?.ttlMs ?? 0) < (getLeases(draft).get(lease)?.ttlMs ?? 0);
  const previousDeadlineMs = isTtlShortened ? 0 : (deadlines.get(lease) ?? 0);
  const deadlineMs = value && Math.max(previousDeadlineMs, draft.at.nowMs + value.ttlMs);
  draft.change<LeasesData>('leases', { deadlines: withKey(deadlines, lease, deadlineMs) });
}

export const getLeases = (draft: ModelDraft): ReadonlyMap<number, LeaseData> =>
  draft.get<LeasesData>('leases').granted;

function storeLease(draft: ModelDraft, lease: number, value: LeaseData | undefined): void {
  updateDeadline(draft, lease, value);
  draft.change<LeasesData>('leases', { granted: withKey(getLeases(draft), lease, value) });
}

/** Returns the ID under which etcd clients know a lease. */
export const getEtcdId = (draft: ModelDraft, lease: number): bigint =>
  draft.get<LeasesData>('leases').chosenIds?.get(lease) ?? BigInt(lease);

export function setChosenId(draft: ModelDraft, lease: number, id: bigint): void {
  const { chosenIds = new Map() } = draft.get<LeasesData>('leases');
  draft.change<LeasesData>('leases', { chosenIds: withKey(chosenIds, lease, id) });
}

export function grantLease(draft: ModelDraft, ttlMs: number, isPrivate: boolean, base = 0): number {
  const idsInUse = [...getLeases(draft).keys()].map(live => getEtcdId(draft, live));
  let lease = base + draft.nextToken();
  while (idsInUse.includes(BigInt(lease))) lease = base + draft.nextToken();
  storeLease(draft, lease, { ttlMs, isPrivate, renewals: 0 });
  return lease;
}

/** Returns a lease, or aborts the transaction if it does not exist. */
export function requireLease(draft: ModelDraft, lease: number): LeaseData {
  const existingLease = getLeases(draft).get(lease);
  if (existingLease === undefined) throw new ModelAborted('leaseNotFound');
  return existingLease;
}

/**
 * Returns an explicitly granted lease. Aborts the transaction if the lease does not exist or was
 * created implicitly for a TTL.
 */
export function requireSharedLease(draft: ModelDraft, lease: number): LeaseData {
  const existingLease = requireLease(draft, lease);
  draft.require(!existingLease.isPrivate, 'leaseIsPrivate');
  return existingLease;
}

export function renewLease(draft: ModelDraft, lease: number, ttlMs?: number): void {
  const existingLease = requireLease(draft, lease);
  storeLease(draft, lease, {
    ...existingLease,
    ttlMs: ttlMs ?? existingLease.ttlMs,
    renewals: existingLease.renewals + 1,
  });
}

/** Removes all the given leases before notifying the other models. Returns how many existed. */
export function endLeases(draft: ModelDraft, leases: readonly number[]): number {
  const leasesToEnd = [...new Set(leases)].filter(lease => getLeases(draft).has(lease));
  for (const lease of leasesToEnd) storeLease(draft, lease, undefined);
  for (const lease of leasesToEnd.sort((a, b) => a - b)) draft.leaseEnded(lease);
  return leasesToEnd.length;
}

export function endPrivateLease(draft: ModelDraft, lease: number): void {
  if (getLeases(draft).get(lease)?.isPrivate) endLeases(draft, [lease]);
}

/** Usually returns a live lease ID, and occasionally an expired or unknown one. */
export function randomLease(random: Random, { draft }: GeneratorContext): number {
  const liveLeases = [...getLeases(draft).keys()];
  return liveLeases[random.below(liveLeases.length + 1)] ?? 1 + random.below(draft.token + 1);
}

const toLeaseInfo = ([lease, { ttlMs, isPrivate }]: readonly [number, LeaseData]) => ({
  lease,
  ttlMs,
  isPrivate,
});

export const leasesModel: MachineModel<'leases'> = {
  name: 'leases',
  create: (): LeasesData => ({ granted: new Map() }),
  operations: {
    'leases.grant': (draft, { ttlMs }) => ({ lease: grantLease(draft, ttlMs, false), ttlMs }),
    'leases.revoke': (draft, { leases }) => ({ ended: endLeases(draft, leases) }),
    'leases.checkpoint': (draft, { keptAlive: keptAliveLeases }) => {
      checkpointDeadlines(draft, keptAliveLeases);
      return {};
    },
    'leases.expire': (draft, { leases }) => {
      const grantedLeases = getLeases(draft);
      const unrenewedLeases = leases.filter(
        entry => grantedLeases.get(entry.lease)?.renewals === entry.renewals,
      );
      return {
        ended: endLeases(
          draft,
          unrenewedLeases.map(entry => entry.lease),
        ),
      };
    },
  },
  conditions: {
    'leases.alive': (draft, { lease }) => getLeases(draft).has(lease),
  },
  queries: {
    'leases.list': (
      draft,
      { start, limit }: { readonly start: number; readonly limit: number },
    ) => {
      const sortedLeases = [...getLeases(draft)].sort(([a], [b]) => a - b);
      const leasesFromStart = sortedLeases.filter(([lease]) => lease >= start);
      return {
        leases: leasesFromStart.slice(0, limit).map(toLeaseInfo),
        next: leasesFromStart[limit]?.[0],
        count: sortedLeases.length,
      };
    },
    'leases.get': (draft, { lease }: { readonly lease: number }) => {
      const existingLease = getLeases(draft).get(lease);
      return { found: existingLease && toLeaseInfo([lease, existingLease]) };
    },
  },
  due: () => undefined,
  leaseEnded: () => undefined,
  passed: () => undefined,
  operation: (random, context) => {
    if (context.ttlMs > 0 && random.chance(0.7)) {
      const ttlMs = Math.ceil(context.ttlMs * random.between(1, 2));
      return { op: 'leases.grant', ttlMs };
    }
    return {
      op: 'leases.revoke',
      leases: [randomLease(random, context), randomLease(random, context)],
    };
  },
  condition: (random, context) => ({ on: 'leases.alive', lease: randomLease(random, context) }),
  question: (random, context) =>
    random.chance(0.5)
      ? { name: 'leases.list', query: { start: random.below(10), limit: 1 + random.below(4) } }
      : { name: 'leases.get', query: { lease: randomLease(random, context) } },
};
