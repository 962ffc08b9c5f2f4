import { isHole } from '../../formats/journal-batch.ts';
import type { ConsistencyOptions } from '../../host/core/read-barrier.ts';
import type { Environment } from '../cluster/environment.ts';
import type { KeyReadResult } from '../cluster/replies.ts';
import type { SimulatedServer } from '../cluster/server.ts';
import { mixSeed, Random } from '../core/random.ts';
import { randomBullmqQuery } from '../models/bullmq/generators.ts';
import { randomJournalFilter } from '../models/journal-generators.ts';
import { getRevision } from '../models/keys/data.ts';
import { randomKey } from './key-write.ts';
import { randomQuery } from './random-transaction.ts';

/** Reads from random servers and checks that each result meets the requested consistency. */
export class SimulatedReader {
  readonly #env: Environment;
  readonly #servers: readonly SimulatedServer[];
  readonly #random: Random;
  readonly #extraRandom: Random;
  readonly #historyRandom: Random;
  readonly #filterRandom: Random;
  readonly #queryRandom: Random;
  #isStopped = false;

  constructor(index: number, servers: readonly SimulatedServer[], env: Environment) {
    this.#servers = servers;
    this.#env = env;
    this.#random = new Random(mixSeed(env.options.seed, 7, index));
    this.#extraRandom = new Random(mixSeed(env.options.seed, 12, index));
    this.#filterRandom = new Random(mixSeed(env.options.seed, 178, index));
    this.#queryRandom = new Random(mixSeed(env.options.seed, 32, index));
    this.#historyRandom = new Random(mixSeed(env.options.seed, 24, index));
  }

  #readJournal(server: SimulatedServer): void {
    const { checker, coverage } = this.#env;
    const firstSeq = 1 + this.#extraRandom.below(checker.lastAckedSeq + 2);
    const request = {
      ...randomJournalFilter(this.#filterRandom, checker.stateChecker.latest.at.wallMs),
      from: firstSeq,
      limit: 1 + this.#extraRandom.below(20),
      isDescending: this.#filterRandom.chance(0.3),
    };
    server.endpoint.readJournal(request, (page, index) => {
      coverage.increment('journal entries read', page.entries.length);
      if (page.firstKept > firstSeq) coverage.increment('trimmed journal entries skipped');
      if (page.entries[0]?.stream !== undefined) coverage.increment('stream read');
      if (page.entries.some(isHole)) coverage.increment('trimmed stream skipped');
      checker.stateChecker.checkJournalPage(request, page, index);
    });
  }

  #readHistorical(server: SimulatedServer): void {
    const { checker, coverage } = this.#env;
    const key = randomKey(this.#historyRandom);
    // Occasionally pick a revision that does not exist yet, which the server must reject.
    const revision = 1 + this.#historyRandom.below(getRevision(checker.stateChecker.latest) + 1);
    const result = server.endpoint.readAtRevision(key, revision);
    if (result === undefined) return;
    coverage.increment(
      result.rejectionReason === undefined
        ? 'historical read'
        : `historical read rejected: ${result.rejectionReason}`,
    );
    checker.stateChecker.checkHistoricalRead(result);
  }

  /** Sends a random query, sometimes with a minimum applied index. */
  #query(server: SimulatedServer): void {
    const { checker, coverage, options } = this.#env;
    const { stateChecker, committedCount } = checker;
    const { ttlMs } = options.workload;
    const context = { holder: 'reader', value: 'v', ttlMs, draft: stateChecker.latest };
    const { name, query } =
      options.workload.hasBullmq && this.#queryRandom.chance(0.5)
        ? randomBullmqQuery(this.#queryRandom, context)
        : randomQuery(this.#queryRandom, context, options.workload);
    const minIndex = this.#queryRandom.chance(0.3)
      ? this.#queryRandom.below(committedCount + 1)
      : 0;
    const consistency = this.#queryRandom.pick(['lease', 'quorum', 'local', 'bounded'] as const);
    const maxStalenessMs = 2 * options.timings.electionTimeoutMs;
    const processName = server.processName;
    const lastReadIndex = stateChecker.lastReadIndex(processName);
    server.endpoint.query(
      { name, query, readOptions: { consistency, maxStalenessMs, minIndex } },
      response => {
        if (response === undefined) return;
        coverage.increment(`query ${name}`);
        stateChecker.checkQuery(
          name,
          query,
          { ...response, processName },
          Math.max(minIndex, lastReadIndex),
        );
      },
    );
  }

  #pickConsistency(): ConsistencyOptions {
    const { workload, timings } = this.#env.options;
    if (workload.hasWeakReads && this.#extraRandom.chance(0.5)) {
      if (this.#extraRandom.chance(0.3)) return { consistency: 'local', maxStalenessMs: 0 };
      const maxStalenessMs = this.#extraRandom.between(0, 3) * timings.electionTimeoutMs;
      return { consistency: 'bounded', maxStalenessMs };
    }
    return { consistency: this.#random.chance(0.5) ? 'quorum' : 'lease', maxStalenessMs: 0 };
  }

  stop(): void {
    this.#isStopped = true;
  }

  start(): void {
    const { queue, checker, options, coverage } = this.#env;
    const pauseMs = this.#random.next() * options.timings.heartbeatIntervalMs * 0.5;
    queue.push(this.#env.now() + pauseMs, () => {
      if (this.#isStopped) return;
      const server = this.#servers[this.#random.below(this.#servers.length)];
      const lastAckedSeq = checker.lastAckedSeq;
      const key = randomKey(this.#random);
      const calledAt = checker.keys.now();
      const beganAtMs = this.#env.now();
      const readOptions = this.#pickConsistency();
      const checkLinearizable = ({ lastSeq, value }: KeyReadResult): void => {
        checker.checkRead(lastSeq, lastAckedSeq);
        // Skip slow reads: too many overlapping reads exhaust the linearizability search (seed
        // 157).
        const elapsedMs = this.#env.now() - beganAtMs;
        if (elapsedMs <= options.timings.electionTimeoutMs) checker.keys.read(key, calledAt, value);
      };
      if (server !== undefined && this.#extraRandom.chance(0.05)) this.#readJournal(server);
      if (server !== undefined && this.#historyRandom.chance(0.1)) this.#readHistorical(server);
      if (server !== undefined && this.#queryRandom.chance(0.2)) this.#query(server);
      const lastReadIndex = checker.stateChecker.lastReadIndex(server?.processName ?? '');
      server?.endpoint.read(readOptions, key, result => {
        if (result === undefined) return;
        const { consistency } = result.guarantee;
        coverage.increment(`${consistency === 'quorum' ? 'linearizable' : consistency} read`);
        checker.stateChecker.checkRead(result, lastReadIndex);
        if (consistency === 'bounded') {
          checker.stateChecker.checkStaleness(
            result,
            result.guarantee,
            readOptions,
            result.answeredAtMs,
          );
        }
        if (consistency !== 'bounded' && consistency !== 'local') checkLinearizable(result);
      });
      this.start();
    });
  }
}
