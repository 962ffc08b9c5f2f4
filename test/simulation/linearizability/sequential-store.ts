import { mixSeed, Random } from '../../../src/simulation/core/random.ts';
import type { Timed } from '../../../src/simulation/linearizability/checker.ts';
import type {
  StoreOperation,
  StoreRange,
  StoreRow,
  StoreStep,
} from '../../../src/simulation/linearizability/store-operations.ts';

type Record = { value: string; revision: number; lease: number; endsAtMs?: number | undefined };

const names = ['a', 'b', 'c', 'd'] as const;
const ttlMs = 120;

/** A minimal sequential store, used to generate linearizable histories. */
class SequentialStore {
  revision = 0;
  readonly keys = new Map<string, Record>();
  readonly leases = new Map<number, { endsAtMs: number }>();
  /** The contents of the store at each revision. */
  readonly rowsByRevision: StoreRow[][] = [];
  #token = 0;

  /** Expires all due leases and keys in a single revision. */
  expire(nowMs: number): void {
    const expiredLeases = [...this.leases].filter(([, { endsAtMs }]) => endsAtMs <= nowMs);
    for (const [lease] of expiredLeases) this.leases.delete(lease);
    const deleted = [...this.keys].filter(([, { lease, endsAtMs = Number.POSITIVE_INFINITY }]) =>
      lease === 0 ? endsAtMs <= nowMs : !this.leases.has(lease),
    );
    for (const [key] of deleted) this.keys.delete(key);
    if (deleted.length > 0) this.#changed();
  }

  grant(nowMs: number): number {
    this.#token += 1;
    this.leases.set(this.#token, { endsAtMs: nowMs + ttlMs });
    return this.#token;
  }

  put(puts: readonly Extract<StoreStep, { type: 'put' }>[], nowMs: number): boolean {
    if (puts.some(({ lease }) => lease !== undefined && !this.leases.has(lease))) return false;
    for (const { key, value, lease = 0, ttlMs: privateTtl } of puts) {
      const endsAtMs = privateTtl === undefined ? undefined : nowMs + privateTtl;
      this.keys.set(key, { value, revision: this.revision + 1, lease, endsAtMs });
    }
    this.#changed();
    return true;
  }

  delete(bounds: StoreRange): number {
    const rows = this.rows(bounds);
    for (const { key } of rows) this.keys.delete(key);
    if (rows.length > 0) this.#changed();
    return rows.length;
  }

  revoke(lease: number): number {
    if (!this.leases.delete(lease)) return 0;
    const deleted = [...this.keys].filter(([, record]) => record.lease === lease);
    for (const [key] of deleted) this.keys.delete(key);
    if (deleted.length > 0) this.#changed();
    return 1;
  }

  rows({ start, end }: StoreRange): StoreRow[] {
    return [...this.keys]
      .filter(([key]) => key >= start && key < end)
      .map(([key, { value, revision, lease, endsAtMs }]) => {
        return { key, value, revision, lease: endsAtMs === undefined ? lease : undefined };
      })
      .sort((a, b) => (a.key < b.key ? -1 : 1));
  }

  #changed(): void {
    this.revision += 1;
    this.rowsByRevision[this.revision] = this.rows(allKeys);
  }
}

export const allKeys: StoreRange = { start: 'a', end: 'z' };

/**
 * Generates a linearizable history, in which each operation takes effect between call and return.
 */
export function generateStoreHistory(seed: number, length: number): Timed<StoreOperation>[] {
  const random = new Random(mixSeed(seed, 92));
  const store = new SequentialStore();
  const history: Timed<StoreOperation>[] = [];
  const known: number[] = [];
  for (let index = 0; index < length; index += 1) {
    const happensAt = 10 * index + 5;
    // Leases may expire late, so run expiry before only some of the operations.
    if (random.chance(0.5)) store.expire(happensAt);
    const calledAt = happensAt - random.below(30) - 1;
    const returnedAt = random.chance(0.05) ? undefined : happensAt + 1 + random.below(30);
    const isLost = returnedAt === undefined && random.chance(0.5);
    const operation = isLost
      ? lostWrite(`never-${index}`)
      : runOperation(store, random, { known, happensAt, value: `v${index}` });
    if (returnedAt !== undefined) {
      history.push({ calledAt, returnedAt, operation });
      if (operation.type === 'grant') known.push(operation.lease);
    } else if (operation.type === 'transaction') {
      history.push({ calledAt, returnedAt, operation: { ...operation, result: undefined } });
    }
  }
  return history;
}

const lostWrite = (value: string): StoreOperation => ({
  type: 'transaction',
  conditions: [],
  steps: [{ type: 'put', key: 'a', value }],
  result: undefined,
});

type OperationContext = {
  readonly lease: number | undefined;
  readonly bounds: StoreRange;
  readonly happensAt: number;
  readonly value: string;
};

function runOperation(
  store: SequentialStore,
  random: Random,
  { known, happensAt, value }: { known: readonly number[]; happensAt: number; value: string },
): StoreOperation {
  const chance = random.next();
  const lease = known[known.length - 1 - random.below(4)];
  const start = random.pick(names);
  const bounds = random.pick([allKeys, allKeys, { start, end: `${start}\0` }]);
  const context = { lease, bounds, happensAt, value };
  if (chance < 0.1) return { type: 'grant', ttlMs, lease: store.grant(happensAt) };
  if (chance < 0.3 && lease !== undefined)
    return runLeaseOperation(store, random, { ...context, lease });
  if (chance < 0.57) return runWrite(store, random, context);
  if (chance < 0.7 && store.revision > 0) {
    const revision = 1 + random.below(store.revision);
    const rows = store.rowsByRevision[revision] ?? [];
    return { type: 'range', ...allKeys, isHistorical: true, revision, count: rows.length, rows };
  }
  const rows = store.rows(bounds);
  const { revision } = store;
  return { type: 'range', ...bounds, isHistorical: false, revision, count: rows.length, rows };
}

function runLeaseOperation(
  store: SequentialStore,
  random: Random,
  { lease, happensAt }: OperationContext & { readonly lease: number },
): StoreOperation {
  const existing = store.leases.get(lease);
  if (random.chance(0.25)) {
    const remainingTtlMs = existing && Math.max(0, existing.endsAtMs - happensAt);
    return { type: 'timeToLive', lease, remainingTtlMs };
  }
  if (random.chance(0.1))
    return toCompleted([{ type: 'revoke', lease }], undefined, [store.revoke(lease)]);
  if (existing !== undefined) existing.endsAtMs = happensAt + ttlMs;
  return { type: 'keepAlive', lease, remainingTtlMs: existing && ttlMs };
}

function runWrite(
  store: SequentialStore,
  random: Random,
  { lease, happensAt, value, bounds }: OperationContext,
): StoreOperation {
  if (random.chance(0.2)) {
    const deleted = store.delete(bounds);
    return toCompleted([{ type: 'delete', ...bounds }], store.revision, [deleted]);
  }
  const first = random.below(names.length);
  const keys = [...names, ...names].slice(first, first + 1 + random.below(3));
  const leaseFields = { lease, ttlMs: undefined };
  const privateTtl = { lease: undefined, ttlMs };
  const leaseOptions = random.pick([
    { lease: undefined, ttlMs: undefined },
    leaseFields,
    leaseFields,
    privateTtl,
  ]);
  const puts = keys.map(key => ({ type: 'put', key, value, ...leaseOptions }) as const);
  if (store.put(puts, happensAt)) return toCompleted(puts, store.revision, []);
  return { type: 'transaction', conditions: [], steps: puts, result: { type: 'aborted' } };
}

const toCompleted = (
  steps: readonly StoreStep[],
  revision: number | undefined,
  found: readonly (number | undefined)[],
): StoreOperation => ({
  type: 'transaction',
  conditions: [],
  steps,
  result: { type: 'done', succeeded: true, revision, found },
});
