import type { Environment } from '../cluster/environment.ts';
import type { SimulatedServer } from '../cluster/server.ts';
import { mixSeed, Random } from '../core/random.ts';
import { getLeases } from '../models/keys/leases-model.ts';

/** The maximum number of leases in one keep-alive request. */
const leasesPerRequestMax = 4;

/**
 * Sends keep-alives for random leases to random servers. Checks that each returned TTL is honoured,
 * counted from the time of the request.
 */
export class SimulatedLeaseHolder {
  readonly #env: Environment;
  readonly #servers: readonly SimulatedServer[];
  readonly #random: Random;
  #isStopped = false;

  constructor(index: number, servers: readonly SimulatedServer[], env: Environment) {
    this.#servers = servers;
    this.#env = env;
    this.#random = new Random(mixSeed(env.options.seed, 33, index));
  }

  start(): void {
    const { queue, options } = this.#env;
    const pauseMs = options.workload.ttlMs * this.#random.between(0.1, 0.5);
    queue.push(this.#env.now() + pauseMs, () => {
      if (this.#isStopped) return;
      this.#keepAlive();
      this.start();
    });
  }

  stop(): void {
    this.#isStopped = true;
  }

  #keepAlive(): void {
    const { checker, coverage, now } = this.#env;
    const liveLeases = [...getLeases(checker.stateChecker.latest).keys()];
    // Include a lease ID that has not been granted yet.
    const candidates = [...liveLeases, checker.stateChecker.latest.token + 1];
    const count = Math.min(leasesPerRequestMax, candidates.length);
    const leases = Array.from(
      { length: count },
      () => candidates[this.#random.below(candidates.length)] ?? 0,
    );
    const consistency = this.#random.pick(['lease', 'quorum', 'quorum', 'local'] as const);
    const readOptions = { consistency, maxStalenessMs: 0, minIndex: 0 };
    const earliestExpiryMs = checker.stateChecker.earliestExpiryMs(leases);
    const calledAt = checker.store.now();
    const grantedLeases = new Set(checker.store.leases);
    this.#pickServer()?.endpoint.query(
      { name: 'leases.keepAlive', query: { leases }, readOptions },
      response => {
        if (response === undefined) return;
        const { index, fromMs } = response;
        const renewedLeases = (response.answer as { leases: { lease: number; ttlMs: number }[] })
          .leases;
        for (const { ttlMs } of renewedLeases)
          coverage.increment(ttlMs > 0 ? 'lease kept alive' : 'keep-alive of an expired lease');
        for (const { lease, ttlMs } of renewedLeases.filter(entry =>
          grantedLeases.has(entry.lease),
        )) {
          const remainingTtlMs = ttlMs > 0 ? ttlMs : undefined;
          checker.store.record(calledAt, { type: 'keepAlive', lease, remainingTtlMs });
        }
        checker.stateChecker.checkKeepAlive(
          { leases: renewedLeases, index, fromMs, earliestExpiryMs },
          now(),
        );
      },
    );
  }

  /** Picks a server, usually one that believes it is the leader. There may be more than one. */
  #pickServer(): SimulatedServer | undefined {
    const leaders = this.#servers.filter(({ isLeader }) => isLeader);
    const candidates = leaders.length > 0 && this.#random.chance(0.8) ? leaders : this.#servers;
    return candidates[this.#random.below(candidates.length)];
  }
}
