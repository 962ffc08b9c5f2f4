import type { JobRecord } from '../../machines/jobs/job.ts';
import { demand } from '../core/failure.ts';
import type { JobsData } from '../models/jobs-data.ts';
import type { ModelDraft } from '../models/model-draft.ts';
import type { ModelStep } from '../models/model-log.ts';

/** Tolerance for durations rounded to milliseconds and for consecutive clock readings. */
const roundingMs = 3;

type Changed = { readonly was: JobRecord; readonly is: JobRecord | undefined };

const jobsOf = (draft: ModelDraft): JobsData['jobs'] => draft.get<JobsData>('jobs').jobs;

/** Returns whether the job has been ready since it was added and was never claimed. */
const isFresh = ({ state, run, place, number }: JobRecord): boolean =>
  state === 'ready' && run.token === 0 && place === number;

const goesBefore = (a: JobRecord, b: JobRecord): boolean =>
  a.priority > b.priority || (a.priority === b.priority && a.number < b.number);

/**
 * Checks the job queue's guarantees against the simulator's drift-free clock. These checks also
 * catch bugs that the state machine and its reference model share.
 */
export class JobJudge {
  readonly #clockDrift: number;
  /** The earliest time at which each claim may expire, by fencing token. */
  readonly #heldUntilMs = new Map<number, number>();
  /** The fencing token of each acknowledged completion, by job number. */
  readonly #completed = new Map<number, number>();
  /** Fencing tokens of the claims that were delivered to a worker. */
  readonly #received = new Set<number>();
  /** Numbers of all jobs ever committed. */
  readonly #known = new Set<number>();

  constructor(clockDrift: number) {
    this.#clockDrift = clockDrift;
  }

  /** Checks that the jobs acknowledged to a producer were committed. */
  added(numbers: readonly number[]): void {
    const lost = numbers.find(number => !this.#known.has(number));
    demand(lost === undefined, `job ${lost} was acknowledged but never committed`);
  }

  /** Records claims delivered to a worker, which relies on their leases from now on. */
  received(tokens: readonly number[]): void {
    for (const token of tokens) this.#received.add(token);
  }

  /** Records an acknowledged completion and checks that the job completes only once. */
  completed(number: number, token: number): void {
    const other = this.#completed.get(number) ?? token;
    demand(other === token, `job ${number} is completed under the tokens ${other} and ${token}`);
    this.#completed.set(number, token);
  }

  /** Checks the job changes of a transaction whose entry the leader appended at `appendedAtMs`. */
  passed({ before, after, isOfLeader }: ModelStep, appendedAtMs: number): void {
    const was = jobsOf(before);
    const is = jobsOf(after);
    if (is === was) return;
    for (const job of was.values()) {
      const change: Changed = { was: job, is: is.get(job.number) };
      if (change.is === job) continue;
      // A completed job's record may still change to notify dependent jobs, but its run must not.
      const isLeft = change.is === undefined || change.is.run === job.run;
      demand(job.state !== 'done' || isLeft, `job ${job.number} changed after it completed`);
      this.#judgeEnd(change, appendedAtMs);
      const isTaken =
        isOfLeader && job.run.claim !== undefined && this.#received.has(job.run.token);
      demand(!isTaken, `the leader took job ${job.number} from a worker that had received it`);
      this.#judgeClaim(change, before, after);
    }
    for (const job of is.values()) {
      if (job === was.get(job.number)) continue;
      this.#known.add(job.number);
      this.#count(job, appendedAtMs);
    }
  }

  /** Checks that a claim does not expire before its lease ends, even on the fastest clock. */
  #judgeEnd({ was, is }: Changed, appendedAtMs: number): void {
    const last = is?.run.attempts.at(-1);
    const isLost = last?.end === 'leaseExpired' && last.token === was.run.token;
    if (!isLost || was.run.claim === undefined) return;
    const earlyMs = (this.#heldUntilMs.get(was.run.token) ?? 0) - appendedAtMs;
    demand(earlyMs <= 0, `the lease of job ${was.number} expired ${earlyMs} ms too early`);
  }

  #judgeClaim({ was, is }: Changed, before: ModelDraft, after: ModelDraft): void {
    const { token, claim } = is?.run ?? {};
    if (claim === undefined || token === undefined || token === was.run.token) return;
    demand(token > before.token, `job ${was.number} was claimed with stale fencing token ${token}`);
    const all = [...jobsOf(after).values()];
    const stays = (job: JobRecord): boolean => jobsOf(before).get(job.number) === job;
    const twice = all.find(job => job.run.claim?.id === claim.id && stays(job));
    demand(
      twice === undefined,
      `claim ${claim.id} was served twice: jobs ${twice?.number} and ${was.number}`,
    );
    if (!isFresh(was)) return;
    const first = all.find(
      job =>
        job.queue === was.queue &&
        job.group === was.group &&
        isFresh(job) &&
        stays(job) &&
        goesBefore(job, was),
    );
    demand(
      first === undefined,
      `job ${was.number} was claimed out of order, before job ${first?.number}`,
    );
  }

  /** Records the earliest time at which the claim may expire, allowing for a fast clock. */
  #count({ run: { token, claim } }: JobRecord, appendedAtMs: number): void {
    if (claim === undefined) return;
    const lastsMs = claim.leaseMs / (1 + this.#clockDrift) - roundingMs;
    this.#heldUntilMs.set(token, appendedAtMs + lastsMs);
  }

  /** Checks that every job with an acknowledged completion is still done or was deleted. */
  check(draft: ModelDraft): void {
    for (const [number, token] of this.#completed) {
      const job = jobsOf(draft).get(number);
      const isThere = job === undefined || (job.state === 'done' && job.run.token === token);
      demand(
        isThere,
        `job ${number} was acknowledged as completed, but its final state is ${job?.state}`,
      );
    }
  }
}
