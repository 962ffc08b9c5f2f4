import type { JobRecord } from '../../machines/jobs/job.ts';
import { demand } from '../core/failure.ts';
import type { JobsData } from '../models/jobs-data.ts';
import type { ModelDraft } from '../models/model-draft.ts';
import type { ModelStep } from '../models/model-log.ts';

/** Durations are whole milliseconds, and clocks are read one after the other. */
const roundingMs = 3;

type Changed = { readonly was: JobRecord; readonly is: JobRecord | undefined };

const jobsOf = (draft: ModelDraft): JobsData['jobs'] => draft.get<JobsData>('jobs').jobs;

/** Nobody has had it, and it has stood in line since it was added. */
const isFresh = ({ state, run, place, number }: JobRecord): boolean =>
  state === 'ready' && run.token === 0 && place === number;

const goesBefore = (a: JobRecord, b: JobRecord): boolean =>
  a.priority > b.priority || (a.priority === b.priority && a.number < b.number);

/** What the queue promises, in true time, whatever the models say. */
export class JobJudge {
  readonly #clockDrift: number;
  /** By token: nobody else may have the job before. */
  readonly #heldUntilMs = new Map<number, number>();
  /** Tokens of completions whose workers were told that they count, by job. */
  readonly #completed = new Map<number, number>();
  /** Tokens of jobs that have reached their workers. */
  readonly #received = new Set<number>();
  /** All that there ever were. */
  readonly #known = new Set<number>();

  constructor(clockDrift: number) {
    this.#clockDrift = clockDrift;
  }

  /** A producer was told that its jobs are safe. */
  added(numbers: readonly number[]): void {
    const lost = numbers.find(number => !this.#known.has(number));
    demand(lost === undefined, `job ${lost} was taken, and never there`);
  }

  /** A worker has got its jobs: from now on it believes in their leases. */
  received(tokens: readonly number[]): void {
    for (const token of tokens) this.#received.add(token);
  }

  /** A worker was told that its result counts. */
  completed(number: number, token: number): void {
    const other = this.#completed.get(number) ?? token;
    demand(other === token, `job ${number} is completed under the tokens ${other} and ${token}`);
    this.#completed.set(number, token);
  }

  /** A transaction has passed, whose entry its leader appended at this time. */
  passed({ before, after, isOfLeader }: ModelStep, appendedAtMs: number): void {
    const was = jobsOf(before);
    const is = jobsOf(after);
    if (is === was) return;
    for (const job of was.values()) {
      const change = { was: job, is: is.get(job.number) };
      if (change.is === job) continue;
      // It may still have to tell those who wait for it.
      const isLeft = change.is === undefined || change.is.run === job.run;
      demand(job.state !== 'done' || isLeft, `job ${job.number} was done`);
      this.#judgeEnd(change, appendedAtMs);
      const isTaken =
        isOfLeader && job.run.claim !== undefined && this.#received.has(job.run.token);
      demand(!isTaken, `job ${job.number} is taken from a worker that has it`);
      this.#judgeClaim(change, before, after);
    }
    for (const job of is.values()) {
      if (job === was.get(job.number)) continue;
      this.#known.add(job.number);
      this.#count(job, appendedAtMs);
    }
  }

  /** A worker has its job for all of its lease, by any clock. */
  #judgeEnd({ was, is }: Changed, appendedAtMs: number): void {
    const last = is?.run.attempts.at(-1);
    const isLost = last?.end === 'leaseExpired' && last.token === was.run.token;
    if (!isLost || was.run.claim === undefined) return;
    const earlyMs = (this.#heldUntilMs.get(was.run.token) ?? 0) - appendedAtMs;
    demand(earlyMs <= 0, `a worker loses job ${was.number} ${earlyMs} ms too early`);
  }

  #judgeClaim({ was, is }: Changed, before: ModelDraft, after: ModelDraft): void {
    const { token, claim } = is?.run ?? {};
    if (claim === undefined || token === undefined || token === was.run.token) return;
    demand(token > before.token, `job ${was.number} is held under the old token ${token}`);
    const all = [...jobsOf(after).values()];
    const stays = (job: JobRecord): boolean => jobsOf(before).get(job.number) === job;
    const twice = all.find(job => job.run.claim?.id === claim.id && stays(job));
    demand(twice === undefined, `${claim.id} has job ${twice?.number}, and gets ${was.number}`);
    if (!isFresh(was)) return;
    const first = all.find(
      job =>
        job.queue === was.queue &&
        job.group === was.group &&
        isFresh(job) &&
        stays(job) &&
        goesBefore(job, was),
    );
    demand(first === undefined, `job ${was.number} is handed out before ${first?.number}`);
  }

  /** A fast clock counts so much true time as the whole of a lease. */
  #count({ run: { token, claim } }: JobRecord, appendedAtMs: number): void {
    if (claim === undefined) return;
    const lastsMs = claim.leaseMs / (1 + this.#clockDrift) - roundingMs;
    this.#heldUntilMs.set(token, appendedAtMs + lastsMs);
  }

  /** What was completed is done for good. */
  check(draft: ModelDraft): void {
    for (const [number, token] of this.#completed) {
      const job = jobsOf(draft).get(number);
      const isThere = job === undefined || (job.state === 'done' && job.run.token === token);
      demand(isThere, `job ${number} was completed, and is ${job?.state} in the end`);
    }
  }
}
