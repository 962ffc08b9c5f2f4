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

/** The models search all jobs for each: more of them would take too long. */
const jobsMax = 300;
const openMax = 30;
/** Words of workers that go together, at most. */
const wordsMax = 5;

type Said = {
  readonly job: HandedJobs[number];
  readonly word: WordOfWorker;
  readonly heard: () => void;
};
type AnswerOf<Op extends Answer['op']> = Extract<Answer, { readonly op: Op }>;

/** The answer to the one operation of a transaction that cannot fail. */
function answerIn<Op extends Answer['op']>(result: TransactionResult, op: Op): AnswerOf<Op> {
  const [answer] = result.type === 'done' ? result.answers : [];
  if (answer?.op !== op) throw new SimulationFailure(`${op} got ${JSON.stringify(result)}`);
  return answer as AnswerOf<Op>;
}

/** Lets time pass, as long as something is not done; tells whether it is. */
type RunUntil = (endMs: number, isDone?: () => boolean) => Promise<boolean>;

/** Some workers with their client server, and somebody who adds jobs. */
export class JobShop {
  readonly #around: Surroundings;
  readonly #servers: readonly SimulatedServer[];
  readonly #name: string;
  readonly #random: Random;
  readonly #desk: SimulatedDesk;
  readonly #said: Said[] = [];
  readonly #parts: readonly { start(): void; stop(): void }[];
  /** Passes on what the workers say of their jobs. */
  readonly #speaker: SimulatedClient;
  /** Adds jobs, or tidies up. */
  readonly #other: SimulatedClient;
  #isClosed = false;

  /** The second one of a seed is without whims, and adds nothing. */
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
   * Nobody works any more, or adds jobs. Schedules are removed: with one that fires ten times a
   * second, the log of slow servers is never at rest (seed 1027).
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

  /** What workers have to say goes together. */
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
          marks.note(`word of a worker ${type}`);
          const isDone = word.type === 'complete' && type === 'accepted';
          if (isDone) oracle.chronicle.jobs.completed(job.number, word.token);
          heard();
        }
      },
      notAdmitted: () => this.#said.unshift(...said),
    };
  }

  /** Puts out of the way what would keep jobs from coming to rest, or make new ones for ever. */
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
      done: () => marks.note('late jobs cancelled', late.length),
    };
  }

  /**
   * Dates may be days away by the clock of another leader, and leases of others half a minute; and
   * who waits for a job that came to nothing may wait for ever.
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
   * Nobody adds jobs any more, and some workers work on: every job comes to rest. Then they wait,
   * and that costs nothing.
   */
  async workOff(runUntil: RunUntil): Promise<void> {
    const { options, oracle, now } = this.#around;
    const { chronicle } = oracle;
    // A member that was never heard of may not know jobs: nobody has handed out any.
    if (chronicle.level < machine.since) return;
    this.#other.stop();
    const rest = new JobShop(1, this.#servers, this.#around);
    rest.start();
    const { electionTimeoutMs } = options.timings;
    const patienceMs = 20_000 + 100 * (electionTimeoutMs + options.clients.pauseMs);
    const open = () => jobsIn(chronicle.newest).filter(job => !isAtRest(job));
    await runUntil(now() + patienceMs, () => open().length === 0);
    const [left] = open();
    demand(left === undefined, `liveness: a job does not come to rest: ${JSON.stringify(left)}`);
    this.#around.marks.note('all jobs at rest');
    await rest.#demandSilence(runUntil, patienceMs);
    const isServed = !rest.#desk.hasForgotten(5 * electionTimeoutMs);
    demand(isServed, 'liveness: a worker that waits is forgotten');
    rest.stop();
    rest.#other.stop();
    chronicle.jobs.check(chronicle.newest);
    for (const { process } of this.#servers) process?.judgeJobs();
  }

  async #demandSilence(runUntil: RunUntil, patienceMs: number): Promise<void> {
    const { options, oracle, now, marks } = this.#around;
    const { electionTimeoutMs } = options.timings;
    const termOf = (): number | undefined => newestLeader(this.#servers)?.term;
    // What workers have said last is on its way, and some jobs are kept for a short while only.
    const { clients, workload } = options;
    await runUntil(now() + 10 * (electionTimeoutMs + clients.pauseMs + workload.ttlMs));
    // Of those that are too many, the oldest go when the last ones could be read.
    const isSurplus = (job: JobRecord): boolean => isAtRest(job) && job.dueAtMs < job.expiresAtMs;
    const { chronicle } = oracle;
    if (jobsIn(chronicle.newest).some(isSurplus)) await runUntil(now() + 1.5 * readableMs);
    // Answers are lost by chance, also three in a row: each time the same write comes again.
    await runUntil(now() + patienceMs, () => !this.#speaker.isWriting && !this.#other.isWriting);
    const { committedCount } = oracle;
    const term = termOf();
    await runUntil(now() + 10 * electionTimeoutMs);
    if (term !== termOf()) return;
    demand(committedCount === oracle.committedCount, 'workers that only wait fill the log');
    marks.note('waiting workers cost nothing');
  }
}
