import { getJobId } from '../../machines/jobs/job.ts';
import type { Operation } from '../../machines/runtime/registry.ts';
import type { TransactionResult } from '../../machines/runtime/transaction.ts';
import type { Environment, RunUntil } from '../cluster/environment.ts';
import type { SimulatedServer } from '../cluster/server.ts';
import { assertInvariant } from '../core/failure.ts';
import { mixSeed, Random } from '../core/random.ts';
import { getBullmqData } from '../models/bullmq/data.ts';
import { randomBullmqOperation } from '../models/bullmq/generators.ts';
import { isFinished, listJobs } from '../models/jobs/data.ts';
import type { ModelDraft } from '../models/model-draft.ts';
import { SimulatedClient, type Write } from './client.ts';

/** These limits keep a run short, because the reference models take quadratic time. */
const writesMax = 300;
const unfinishedJobsMax = 20;
/** Generated locks last up to nine times as long, and must end while the queues drain. */
const ttlMaxMs = 1000;

/** Only the leader resumes a scheduler, and an import can add jobs that never finish. */
const unsentOperations: ReadonlySet<string> = new Set(['bullmq.resume', 'bullmq.import']);
const addingOperations: ReadonlySet<string> = new Set(['bullmq.add', 'bullmq.stage']);

/**
 * Clients that send BullMQ's operations to the queues of the job workload, whose workers compete
 * for the same jobs. `StateChecker` verifies every result.
 */
export class BullmqWorkload {
  readonly #env: Environment;
  readonly #random: Random;
  readonly #clients: readonly SimulatedClient[];
  #writeCount = 0;
  #isStopped = false;

  constructor(index: number, servers: readonly SimulatedServer[], env: Environment) {
    this.#env = env;
    this.#random = new Random(mixSeed(env.options.seed, 62, index));
    this.#clients = [200, 201].map(
      id => new SimulatedClient(id, servers, env, name => this.#nextWrite(`${id}`, name)),
    );
  }

  start(): void {
    for (const client of this.#clients) client.start();
  }

  /** From now on, the clients only remove what would keep the queues from draining. */
  stop(): void {
    this.#isStopped = true;
    for (const client of this.#clients) client.stabilize();
  }

  /** Waits for that cleanup. The job workload's workers must then finish the remaining jobs. */
  async drain(runUntil: RunUntil): Promise<void> {
    const { options, checker, now } = this.#env;
    const timeoutMs = 20_000 + 100 * (options.timings.electionTimeoutMs + options.clients.pauseMs);
    const isClean = (): boolean =>
      this.#clients.every(({ isWriting }) => !isWriting) &&
      listCleanup(checker.stateChecker.latest).length === 0;
    await runUntil(now() + timeoutMs, isClean);
    assertInvariant(isClean(), 'liveness: the BullMQ clients never finished their cleanup');
    for (const client of this.#clients) client.stop();
  }

  #nextWrite(holder: string, name: string): Write | undefined {
    const { latest: draft } = this.#env.checker.stateChecker;
    const success = this.#isStopped ? listCleanup(draft) : this.#generate(draft, holder, name);
    if (success.length === 0) return undefined;
    return {
      transaction: { compare: [], success, failure: [] },
      done: result => this.#countCoverage(result),
    };
  }

  #generate(draft: ModelDraft, holder: string, name: string): Operation[] {
    if (this.#writeCount === writesMax) return [];
    this.#writeCount += 1;
    const ttlMs = Math.min(this.#env.options.workload.ttlMs, ttlMaxMs);
    const isFull = listJobs(draft).filter(job => !isFinished(job)).length >= unfinishedJobsMax;
    return Array.from({ length: 1 + this.#random.below(3) }, (_, index) =>
      randomBullmqOperation(this.#random, { holder, value: `${name}.${index}`, ttlMs, draft }),
    ).filter(({ op }) => !unsentOperations.has(op) && !(isFull && addingOperations.has(op)));
  }

  #countCoverage(result: TransactionResult): void {
    const { coverage } = this.#env;
    for (const answer of result.type === 'done' ? result.answers : []) {
      if (answer.op === 'bullmq.fetch' && answer.fetched.id)
        coverage.increment('BullMQ job fetched');
      if (answer.op === 'bullmq.move')
        coverage.increment(`BullMQ move ${answer.code === 0 ? 'accepted' : 'refused'}`);
    }
  }
}

/** Removes the schedulers and keys, which add jobs, and the parents, which may wait forever. */
function listCleanup(draft: ModelDraft): Operation[] {
  const { schedulers, keys } = getBullmqData(draft);
  const ids = listJobs(draft)
    .filter(job => job.bull !== undefined && job.state === 'blocked')
    .map(getJobId);
  return [
    ...schedulers.map(({ queue, id }) => ({ op: 'bullmq.unschedule', queue, id }) as const),
    ...keys.map(
      ({ queue, id }) =>
        ({
          op: 'bullmq.configure',
          queue,
          change: { type: 'releaseKey', id, jobId: undefined },
        }) as const,
    ),
    ...(ids.length === 0 ? [] : [{ op: 'jobs.steer', action: 'cancel', ids } as const]),
  ];
}
