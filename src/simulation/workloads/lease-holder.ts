import type { Surroundings } from '../cluster/environment.ts';
import type { SimulatedServer } from '../cluster/server.ts';
import { mix, Random } from '../core/random.ts';
import { grantedIn } from '../models/leases-model.ts';

/** The maximum number of leases in one keep-alive request. */
const leasesMax = 4;

/**
 * Sends keep-alives for random leases to random servers. Checks that each returned TTL is honoured,
 * counted from the time of the request.
 */
export class SimulatedHolder {
  readonly #around: Surroundings;
  readonly #servers: readonly SimulatedServer[];
  readonly #random: Random;
  #isStopped = false;

  constructor(place: number, servers: readonly SimulatedServer[], around: Surroundings) {
    this.#servers = servers;
    this.#around = around;
    this.#random = new Random(mix(around.options.seed, 33, place));
  }

  start(): void {
    const { queue, options } = this.#around;
    const pauseMs = options.workload.ttlMs * this.#random.between(0.1, 0.5);
    queue.push(this.#around.now() + pauseMs, () => {
      if (this.#isStopped) return;
      this.#keepAlive();
      this.start();
    });
  }

  stop(): void {
    this.#isStopped = true;
  }

  #keepAlive(): void {
    const { oracle, marks, now } = this.#around;
    const there = [...grantedIn(oracle.chronicle.newest).keys()];
    // Include a lease ID that has not been granted yet.
    const known = [...there, oracle.chronicle.newest.token + 1];
    const count = Math.min(leasesMax, known.length);
    const leases = Array.from(
      { length: count },
      () => known[this.#random.below(known.length)] ?? 0,
    );
    const consistency = this.#random.pick(['lease', 'quorum', 'quorum', 'local'] as const);
    const demand = { consistency, maxStalenessMs: 0, minIndex: 0 };
    const mayEndAtMs = oracle.chronicle.mayEndAtMs(leases);
    const calledAt = oracle.store.now();
    const granted = new Set(oracle.store.leases);
    this.#server()?.door.ask({ name: 'leases.keepAlive', query: { leases }, demand }, told => {
      if (told === undefined) return;
      const { index, fromMs } = told;
      const kept = (told.answer as { leases: { lease: number; ttlMs: number }[] }).leases;
      for (const { ttlMs } of kept)
        marks.note(ttlMs > 0 ? 'lease kept alive' : 'keep-alive of an expired lease');
      for (const { lease, ttlMs } of kept.filter(one => granted.has(one.lease))) {
        const aliveMs = ttlMs > 0 ? ttlMs : undefined;
        oracle.store.answered(calledAt, { type: 'keepAlive', lease, aliveMs });
      }
      oracle.chronicle.judgeKeptAlive({ leases: kept, index, fromMs, mayEndAtMs }, now());
    });
  }

  /** Picks a server, usually one that believes it is the leader. There may be more than one. */
  #server(): SimulatedServer | undefined {
    const leaders = this.#servers.filter(({ isLeader }) => isLeader);
    const asked = leaders.length > 0 && this.#random.chance(0.8) ? leaders : this.#servers;
    return asked[this.#random.below(asked.length)];
  }
}
