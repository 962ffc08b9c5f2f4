import { idOf, isAtRest, type JobRecord, usualRules } from '../../machines/jobs/job.ts';
import { readableMs } from '../../machines/jobs/lifecycle.ts';
import { jobs as machine } from '../../machines/jobs/machine.ts';
import type { Answer, Operation } from '../../machines/runtime/registry.ts';
import { only, type TransactionResult } from '../../machines/runtime/transaction.ts';
import type { Surroundings } from '../cluster/environment.ts';
import type { HandedJobs } from '../cluster/replies.ts';
import type { SimulatedServer } from '../cluster/server.ts';
import { demand, SimulationFailure } from '../core/failure.ts';
import { mix, Random } from '../core/random.ts';
import { newestLeader } from '../faults/operator.ts';
import { configuredIn, jobsDataOf, jobsIn } from '../models/jobs-data.ts';
import { anyNewJob, anyRules, usualAgain } from '../models/jobs-generators.ts';
import type { ModelDraft } from '../models/model-draft.ts';
import { schedulesIn } from '../models/schedules-model.ts';
import { SimulatedClient, type Write } from './client.ts';
import { SimulatedDesk } from './job-gateway.ts';
import { type Say, SimulatedWorker, type WordOfWorker } from './worker.ts';

/** Limits the number of jobs, because the reference model takes quadratic time. */
const jobsMax = 300;
const openMax = 30;
/** The maximum number of settle requests in one batch. */
const wordsMax = 5;

type Said = {
  readonly job: HandedJobs[number];
  readonly word: WordOfWorker;
  readonly heard: () => void;
};
type AnswerOf<Op extends Answer['op']> = Extract<Answer, { readonly op: Op }>;

/** Returns the result of a single-operation transaction that is expected to succeed. */
function answerIn<Op extends Answer['op']>(result: TransactionResult, op: Op): AnswerOf<Op> {
  const [answer] = result.type === 'done' ? result.answers : [];
  if (answer?.op !== op)
    throw new SimulationFailure(`unexpected result of ${op}: ${JSON.stringify(result)}`);
  return answer as AnswerOf<Op>;
}

/**
 * Runs the simulation until `isDone` returns true or `endMs` is reached. Returns whether it is
 * done.
 */
type RunUntil = (endMs: number, isDone?: () => boolean) => Promise<boolean>;

/** The job queue workload: a producer, several workers and their gateway. */
export class JobShop {
  readonly #around: Surroundings;
  readonly #servers: readonly SimulatedServer[];
  readonly #name: string;
  readonly #random: Random;
  readonly #desk: SimulatedDesk;
  readonly #said: Said[] = [];
  readonly #parts: readonly { start(): void; stop(): void }[];
  /** Submits the workers' settle requests. */
  readonly #speaker: SimulatedClient;
  /** Adds jobs, or cleans up at the end of the run. */
  readonly #other: SimulatedClient;
  #isClosed = false;

  /**
   * Workload 0 adds jobs and has faulty workers. Workload 1 only drains the queues, without faults.
   */
  constructor(place: number, servers: readonly SimulatedServer[], around: Surroundings) {
    const isMoody = place === 0;
    const draw = (of: number): Random => new Random(mix(around.options.seed, 61, place, of));
    this.#around = around;
    this.#servers = servers;
    this.#name = `shop ${place}`;
    this.#random = draw(0);
    this.#desk = new SimulatedDesk(servers, around, {
      random: draw(1),
      breaks: isMoody ? 0.1 : 0,
    });
    const say: Say = (job, word, heard) => this.#said.push({ job, word, heard });
    const workers = Array.from(
      { length: 1 + this.#random.below(4) },
      (_, worker) =>
        new SimulatedWorker(
          `${this.#name}, worker ${worker}`,
          around,
          { desk: this.#desk, say },
          { random: draw(2 + worker), isMoody },
        ),
    );
    const clientOf = (of: number, task: (name: string) => Write | undefined): SimulatedClient =>
      new SimulatedClient(100 + 10 * place + of, servers, around, task);
    this.#speaker = clientOf(0, () => this.#settling());
    this.#other = clientOf(1, name => {
      if (!isMoody) return this.#tidying();
      return this.#isClosed ? this.#unscheduling() : this.#adding(name);
    });
    if (!isMoody) for (const client of [this.#speaker, this.#other]) client.calmDown();
    this.#parts = [this.#desk, ...workers, this.#speaker];
  }

  start(): void {
    for (const part of [...this.#parts, this.#other]) part.start();
  }

  /**
   * Stops the workers and the producer. Also removes all schedules, because one that fires ten
   * times a second keeps slow servers from converging (seed 1027).
   */
  stop(): void {
    for (const part of this.#parts) part.stop();
    this.#isClosed = true;
    this.#other.calmDown();
  }

  #unscheduling(): Write | undefined {
    const schedules = schedulesIn(this.#around.oracle.chronicle.newest);
    if (schedules.length === 0) return undefined;
    const success = schedules.map(({ id }) => ({ op: 'schedules.remove', id }) as const);
    return { transaction: { compare: [], success, failure: [] }, done: () => undefined };
  }

  /** Batches the pending settle requests into one write. */
  #settling(): Write | undefined {
    const said = this.#said.splice(0, 1 + this.#random.below(wordsMax));
    if (said.length === 0) return undefined;
    const { marks, oracle } = this.#around;
    return {
      transaction: only({ op: 'jobs.settle', words: said.map(({ word }) => word) }),
      done: result => {
        const { outcomes } = answerIn(result, 'jobs.settle');
        for (const [place, { job, word, heard }] of said.entries()) {
          const type = outcomes[place]?.type;
          marks.note(`settle request ${type}`);
          const isDone = word.type === 'complete' && type === 'accepted';
          if (isDone) oracle.chronicle.jobs.completed(job.number, word.token);
          heard();
        }
      },
      notAdmitted: () => this.#said.unshift(...said),
    };
  }

  /**
   * Removes the schedules, queue limits and stuck jobs that would keep the queues from draining.
   */
  #tidying(): Write | undefined {
    const { oracle, marks } = this.#around;
    const draft = oracle.chronicle.newest;
    const late = jobsIn(draft).filter(job => this.#isLate(draft, job));
    const operations: Operation[] = [
      ...schedulesIn(draft).map(({ id }) => ({ op: 'schedules.remove', id }) as const),
      ...configuredIn(draft).map(usualAgain),
    ];
    if (late.length > 0)
      operations.push({ op: 'jobs.steer', action: 'cancel', ids: late.map(idOf) });
    if (operations.length === 0) return undefined;
    return {
      transaction: { compare: [], success: operations, failure: [] },
      done: () => marks.note('stuck jobs cancelled', late.length),
    };
  }

  /**
   * Returns whether a job may not finish within the run. Its start time may be days away on a new
   * leader's clock, another workload may hold a 30 s lease on it, or its parent may have failed.
   */
  #isLate(draft: ModelDraft, { startsAtMs, run: { claim }, state, flow }: JobRecord): boolean {
    const isLong = claim !== undefined && claim.leaseMs >= usualRules.leaseMs;
    const { jobs } = jobsDataOf(draft);
    const isLost = flow?.open.every(parent => isAtRest(jobs.get(parent) ?? { state: 'dead' }));
    return (
      startsAtMs > 0 ||
      (isLong && !claim.id.startsWith(this.#name)) ||
      (state === 'blocked' && isLost === true)
    );
  }

  #adding(name: string): Write | undefined {
    const { oracle, options } = this.#around;
    const { newest: draft } = oracle.chronicle;
    const all = jobsIn(draft);
    const openCount = all.filter(job => !isAtRest(job)).length;
    if (all.length >= jobsMax || openCount >= openMax) return undefined;
    const { ttlMs } = options.workload;
    const jobs = Array.from({ length: 1 + this.#random.below(4) }, (_, place) => {
      const own = `${name}.${place}`;
      const known = { holder: 'producer', value: own, ttlMs, draft };
      const job = anyNewJob(this.#random, known);
      const rules = anyRules(this.#random, ttlMs);
      return { ...job, name: this.#random.chance(0.5) ? own : undefined, startsAtMs: 0, rules };
    });
    return {
      transaction: only({ op: 'jobs.add', jobs }),
      done: result => {
        if (result.type === 'aborted' && /^(parentNotFound|queueAtLimit) /.test(result.reason)) {
          this.#around.marks.note('jobs refused');
          return;
        }
        const added = answerIn(result, 'jobs.add').jobs;
        this.#around.marks.note('jobs added');
        oracle.chronicle.jobs.added(added.map(({ number }) => number));
      },
    };
  }

  /**
   * Drains the queues with reliable workers. Checks that every job reaches a terminal state and
   * that idle workers then cause no log writes.
   */
  async workOff(runUntil: RunUntil): Promise<void> {
    const { options, oracle, now } = this.#around;
    const { chronicle } = oracle;
    // An unreachable member may have kept the feature level too low for jobs.
    if (chronicle.level < machine.since) return;
    this.#other.stop();
    const rest = new JobShop(1, this.#servers, this.#around);
    rest.start();
    const { electionTimeoutMs } = options.timings;
    const patienceMs = 20_000 + 100 * (electionTimeoutMs + options.clients.pauseMs);
    const open = () => jobsIn(chronicle.newest).filter(job => !isAtRest(job));
    await runUntil(now() + patienceMs, () => open().length === 0);
    const [left] = open();
    demand(left === undefined, `liveness: a job never finished: ${JSON.stringify(left)}`);
    this.#around.marks.note('all jobs finished');
    await rest.#demandSilence(runUntil, patienceMs);
    const isServed = !rest.#desk.hasForgotten(5 * electionTimeoutMs);
    demand(isServed, 'liveness: a waiting worker never received a response');
    rest.stop();
    rest.#other.stop();
    chronicle.jobs.check(chronicle.newest);
    for (const { process } of this.#servers) process?.judgeJobs();
  }

  async #demandSilence(runUntil: RunUntil, patienceMs: number): Promise<void> {
    const { options, oracle, now, marks } = this.#around;
    const { electionTimeoutMs } = options.timings;
    const termOf = (): number | undefined => newestLeader(this.#servers)?.term;
    // Wait for in-flight settle requests and for short retention periods to end.
    const { clients, workload } = options;
    await runUntil(now() + 10 * (electionTimeoutMs + clients.pauseMs + workload.ttlMs));
    // Jobs above the retention count are deleted only after their minimum readable period.
    const isSurplus = (job: JobRecord): boolean => isAtRest(job) && job.dueAtMs < job.expiresAtMs;
    const { chronicle } = oracle;
    if (jobsIn(chronicle.newest).some(isSurplus)) await runUntil(now() + 1.5 * readableMs);
    // Responses may be lost several times in a row, and each retry appends an entry.
    await runUntil(now() + patienceMs, () => !this.#speaker.isWriting && !this.#other.isWriting);
    const { committedCount } = oracle;
    const term = termOf();
    await runUntil(now() + 10 * electionTimeoutMs);
    if (term !== termOf()) return;
    demand(committedCount === oracle.committedCount, 'the log grew while all workers were idle');
    marks.note('idle workers wrote no entries');
  }
}
