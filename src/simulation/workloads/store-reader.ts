import { encodeUtf8 } from '../../common/codec/byte-string.ts';
import type { Item } from '../../machines/kv/item.ts';
import { keyRange } from '../../machines/kv/key-range.ts';
import type { QueryResult } from '../../machines/runtime/registry.ts';
import type { Environment } from '../cluster/environment.ts';
import type { SimulatedServer } from '../cluster/server.ts';
import { mixSeed, Random } from '../core/random.ts';
import type { StoreRange, StoreRow } from '../linearizability/store-operations.ts';
import { randomBounds } from './store-write.ts';

const rangeReadLimit = 100;

/** Reads key ranges and lease TTLs from random servers for the linearizability check. */
export class SimulatedStoreReader {
  readonly #env: Environment;
  readonly #servers: readonly SimulatedServer[];
  readonly #random: Random;
  #isStopped = false;

  constructor(index: number, servers: readonly SimulatedServer[], env: Environment) {
    this.#servers = servers;
    this.#env = env;
    this.#random = new Random(mixSeed(env.options.seed, 43, index));
  }

  start(): void {
    const { queue, options, now } = this.#env;
    const pauseMs = options.timings.heartbeatIntervalMs * this.#random.between(0.1, 1);
    queue.push(now() + pauseMs, () => {
      if (this.#isStopped) return;
      const randomFraction = this.#random.next();
      if (randomFraction < 0.15) this.#readHistorical();
      else if (randomFraction < 0.3) this.#readTtl();
      else this.#readRange();
      this.start();
    });
  }

  stop(): void {
    this.#isStopped = true;
  }

  #readRange(): void {
    const { checker } = this.#env;
    const bounds = randomBounds(this.#random);
    const countOnly = this.#random.chance(0.2);
    const calledAt = checker.store.now();
    const query = { ...toRangeQuery(bounds), countOnly };
    this.#pickServer()?.endpoint.query(
      { name: 'keys.range', query, readOptions: this.#pickConsistency() },
      response => {
        if (response === undefined) return;
        this.#env.coverage.increment('store range read');
        const { count, items, revision } = response.answer as QueryResult<'keys.range'>;
        const rows = countOnly ? undefined : items.map(toStoreRow);
        const observation = { revision, count, rows, isHistorical: false };
        checker.store.record(calledAt, { type: 'range', ...bounds, ...observation });
      },
    );
  }

  /** Reads an old revision with local consistency, since history is the same on every server. */
  #readHistorical(): void {
    const { checker } = this.#env;
    const bounds = randomBounds(this.#random);
    const newestRevision = checker.store.newestRevision;
    if (newestRevision === 0) return;
    const revision = Math.max(1, newestRevision - this.#random.below(8));
    const calledAt = checker.store.now();
    const query = { ...toRangeQuery(bounds), revision };
    const readOptions = { consistency: 'local', maxStalenessMs: 0, minIndex: 0 } as const;
    this.#pickServer()?.endpoint.query({ name: 'keys.range', query, readOptions }, response => {
      if (response === undefined) return;
      this.#env.coverage.increment('store historical read');
      const { count, items } = response.answer as QueryResult<'keys.range'>;
      const observation = { revision, count, rows: items.map(toStoreRow), isHistorical: true };
      checker.store.record(calledAt, { type: 'range', ...bounds, ...observation });
    });
  }

  #readTtl(): void {
    const { checker } = this.#env;
    const { leases } = checker.store;
    const lease = leases[leases.length - 1 - this.#random.below(6)];
    if (lease === undefined) return;
    const calledAt = checker.store.now();
    const request = { name: 'leases.get', query: { lease }, readOptions: this.#pickConsistency() };
    this.#pickServer()?.endpoint.query(request, response => {
      if (response === undefined) return;
      this.#env.coverage.increment('lease TTL read');
      const { found: leaseInfo } = response.answer as QueryResult<'leases.get'>;
      const remainingTtlMs = leaseInfo && (leaseInfo.remainingMs ?? 0);
      checker.store.record(calledAt, { type: 'timeToLive', lease, remainingTtlMs });
    });
  }

  #pickConsistency() {
    const consistency = this.#random.pick(['lease', 'quorum'] as const);
    return { consistency, maxStalenessMs: 0, minIndex: 0 };
  }

  /** Picks a server, usually one that believes it is the leader. There may be more than one. */
  #pickServer(): SimulatedServer | undefined {
    const leaders = this.#servers.filter(({ isLeader }) => isLeader);
    const candidates = leaders.length > 0 && this.#random.chance(0.8) ? leaders : this.#servers;
    return candidates[this.#random.below(candidates.length)];
  }
}

const toRangeQuery = ({ start, end }: StoreRange) =>
  keyRange({ start: encodeUtf8(start), end: encodeUtf8(end), limit: rangeReadLimit });

export const toStoreRow = ({
  key,
  value = '' as Item['key'],
  modRevision,
  lease = 0,
}: Item): StoreRow => ({
  key,
  value,
  revision: modRevision,
  lease,
});
