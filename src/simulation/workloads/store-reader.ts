import { utf8BytesOf } from '../../common/codec/byte-string.ts';
import type { Item } from '../../machines/kv/item.ts';
import { keyRange } from '../../machines/kv/key-range.ts';
import type { QueryAnswer } from '../../machines/runtime/registry.ts';
import type { Surroundings } from '../cluster/environment.ts';
import type { SimulatedServer } from '../cluster/server.ts';
import { mix, Random } from '../core/random.ts';
import type { StoreRange, StoreRow } from '../linearizability/store-operations.ts';
import { anyBounds } from './store-write.ts';

const limit = 100;

/** Reads key ranges and lease TTLs from random servers for the linearizability check. */
export class SimulatedStoreReader {
  readonly #around: Surroundings;
  readonly #servers: readonly SimulatedServer[];
  readonly #random: Random;

  constructor(place: number, servers: readonly SimulatedServer[], around: Surroundings) {
    this.#servers = servers;
    this.#around = around;
    this.#random = new Random(mix(around.options.seed, 43, place));
  }

  start(): void {
    const { queue, options, now } = this.#around;
    const pauseMs = options.timings.heartbeatIntervalMs * this.#random.between(0.1, 1);
    queue.push(now() + pauseMs, () => {
      const chance = this.#random.next();
      if (chance < 0.15) this.#readPast();
      else if (chance < 0.3) this.#timeToLive();
      else this.#range();
      this.start();
    });
  }

  #range(): void {
    const { oracle } = this.#around;
    const bounds = anyBounds(this.#random);
    const countOnly = this.#random.chance(0.2);
    const calledAt = oracle.store.now();
    const query = { ...rangeOf(bounds), countOnly };
    this.#server()?.door.ask({ name: 'keys.range', query, demand: this.#demand() }, told => {
      if (told === undefined) return;
      this.#around.marks.note('store range read');
      const { count, items, revision } = told.answer as QueryAnswer<'keys.range'>;
      const rows = countOnly ? undefined : items.map(rowOf);
      const seen = { revision, count, rows, isPast: false };
      oracle.store.answered(calledAt, { type: 'range', ...bounds, ...seen });
    });
  }

  /** Reads an old revision with local consistency, since history is the same on every server. */
  #readPast(): void {
    const { oracle } = this.#around;
    const bounds = anyBounds(this.#random);
    const newest = oracle.store.newestRevision;
    if (newest === 0) return;
    const revision = Math.max(1, newest - this.#random.below(8));
    const calledAt = oracle.store.now();
    const query = { ...rangeOf(bounds), revision };
    const demand = { consistency: 'local', maxStalenessMs: 0, minIndex: 0 } as const;
    this.#server()?.door.ask({ name: 'keys.range', query, demand }, told => {
      if (told === undefined) return;
      this.#around.marks.note('store historical read');
      const { count, items } = told.answer as QueryAnswer<'keys.range'>;
      const seen = { revision, count, rows: items.map(rowOf), isPast: true };
      oracle.store.answered(calledAt, { type: 'range', ...bounds, ...seen });
    });
  }

  #timeToLive(): void {
    const { oracle } = this.#around;
    const { leases } = oracle.store;
    const lease = leases[leases.length - 1 - this.#random.below(6)];
    if (lease === undefined) return;
    const calledAt = oracle.store.now();
    const asked = { name: 'leases.get', query: { lease }, demand: this.#demand() };
    this.#server()?.door.ask(asked, told => {
      if (told === undefined) return;
      this.#around.marks.note('lease TTL read');
      const { found } = told.answer as QueryAnswer<'leases.get'>;
      const aliveMs = found && (found.remainingMs ?? 0);
      oracle.store.answered(calledAt, { type: 'timeToLive', lease, aliveMs });
    });
  }

  #demand() {
    const consistency = this.#random.pick(['lease', 'quorum'] as const);
    return { consistency, maxStalenessMs: 0, minIndex: 0 };
  }

  /** Picks a server, usually one that believes it is the leader. There may be more than one. */
  #server(): SimulatedServer | undefined {
    const leaders = this.#servers.filter(({ isLeader }) => isLeader);
    const asked = leaders.length > 0 && this.#random.chance(0.8) ? leaders : this.#servers;
    return asked[this.#random.below(asked.length)];
  }
}

const rangeOf = ({ start, end }: StoreRange) =>
  keyRange({ start: utf8BytesOf(start), end: utf8BytesOf(end), limit });

export const rowOf = ({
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
