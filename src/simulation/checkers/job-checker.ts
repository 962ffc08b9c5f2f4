import type { JobRecord } from '../../machines/jobs/job.ts';
import { assertInvariant } from '../core/failure.ts';
import { getRank } from '../models/jobs/bull.ts';
import type { JobsData } from '../models/jobs/data.ts';
import type { ModelDraft } from '../models/model-draft.ts';
import type { ModelStep } from '../models/model-log.ts';

/** Tolerance for durations rounded to milliseconds and for consecutive clock readings. */
const roundingToleranceMs = 3;

type JobChange = { readonly previous: JobRecord; readonly current: JobRecord | undefined };

const getJobs = (draft: ModelDraft): JobsData['jobs'] => draft.get<JobsData>('jobs').jobs;

/** Returns whether the job has been ready since it was added and was never claimed. */
const isNeverClaimed = ({ state, run, sortKey, number }: JobRecord): boolean =>
  state === 'ready' && run.token === 0 && sortKey === number;

/** The rest of a running job can change, as when one of its children fails. */
const keepsClaim = ({ previous, current }: JobChange): boolean =>
  current?.run === previous.run &&
  current.state === previous.state &&
  current.dueAtMs === previous.dueAtMs &&
  current.bull?.lock === previous.bull?.lock;

const hasClaimPrecedence = (a: JobRecord, b: JobRecord): boolean =>
  getRank(a) < getRank(b) || (getRank(a) === getRank(b) && a.number < b.number);

/**
 * Checks the job queue's guarantees against the simulator's drift-free clock. These checks also
 * catch bugs that the state machine and its reference model share.
 */
export class JobChecker {
  readonly #clockDrift: number;
  /** The earliest time at which each claim may expire, by fencing token. */
  readonly #earliestExpiryByToken = new Map<number, number>();
  /** The fencing token of each acknowledged completion, by job number. */
  readonly #completionTokens = new Map<number, number>();
  /** Fencing tokens of the claims that were delivered to a worker. */
  readonly #deliveredTokens = new Set<number>();
  /** Numbers of the completed jobs that BullMQ has retried, which may complete again. */
  readonly #retriedJobs = new Set<number>();
  /** Numbers of all jobs ever committed. */
  readonly #committedJobs = new Set<number>();

  constructor(clockDrift: number) {
    this.#clockDrift = clockDrift;
  }

  /** Checks that the jobs acknowledged to a producer were committed. */
  checkAdded(numbers: readonly number[]): void {
    const lostJob = numbers.find(number => !this.#committedJobs.has(number));
    assertInvariant(lostJob === undefined, `job ${lostJob} was acknowledged but never committed`);
  }

  /** Records claims delivered to a worker, which relies on their leases from now on. */
  recordDelivery(tokens: readonly number[]): void {
    for (const token of tokens) this.#deliveredTokens.add(token);
  }

  /** Records an acknowledged completion and checks that the job completes only once. */
  checkCompletion(number: number, token: number): void {
    const priorToken = this.#completionTokens.get(number) ?? token;
    assertInvariant(
      priorToken === token || this.#retriedJobs.has(number),
      `job ${number} is completed under the tokens ${priorToken} and ${token}`,
    );
    this.#completionTokens.set(number, token);
  }

  /** Checks the job changes of a transaction whose entry the leader appended at `appendedAtMs`. */
  checkTransaction({ before, after, isLeaderTick }: ModelStep, appendedAtMs: number): void {
    const previousJobs = getJobs(before);
    const currentJobs = getJobs(after);
    if (currentJobs === previousJobs) return;
    for (const job of previousJobs.values()) {
      const change: JobChange = { previous: job, current: currentJobs.get(job.number) };
      if (change.current === job) continue;
      this.#checkCompleted(change);
      this.#checkExpiry(change, appendedAtMs);
      const wasTakenFromWorker =
        isLeaderTick &&
        job.run.claim !== undefined &&
        !keepsClaim(change) &&
        (this.#deliveredTokens.has(job.run.token) || job.bull?.lock !== undefined);
      assertInvariant(
        !wasTakenFromWorker,
        `the leader took job ${job.number} from a worker that had received it`,
      );
      this.#checkClaim(change, before, after);
    }
    for (const job of currentJobs.values()) {
      this.#committedJobs.add(job.number);
      if (job.run.claim !== previousJobs.get(job.number)?.run.claim)
        this.#recordLease(job, appendedAtMs);
    }
  }

  /** A completed job's record may change, but only a BullMQ retry changes its attempts or result. */
  #checkCompleted({ previous, current }: JobChange): void {
    if (previous.state !== 'done' || current === undefined) return;
    if (current.bull !== undefined && current.sortKey !== previous.sortKey) {
      this.#retriedJobs.add(previous.number);
      return;
    }
    const { state, run } = current;
    assertInvariant(
      state === 'done' &&
        run.attempts === previous.run.attempts &&
        run.result === previous.run.result,
      `job ${previous.number} changed after it completed`,
    );
  }

  /** Checks that a claim does not expire before its lease ends, even on the fastest clock. */
  #checkExpiry({ previous, current }: JobChange, appendedAtMs: number): void {
    const lastAttempt = current?.run.attempts.at(-1);
    const hasLeaseExpired =
      lastAttempt?.end === 'leaseExpired' && lastAttempt.token === previous.run.token;
    const hasStalled = (current?.bull?.stallCount ?? 0) > (previous.bull?.stallCount ?? 0);
    if (!(hasLeaseExpired || hasStalled) || previous.run.claim === undefined) return;
    const tooEarlyByMs = (this.#earliestExpiryByToken.get(previous.run.token) ?? 0) - appendedAtMs;
    assertInvariant(
      tooEarlyByMs <= 0,
      `the lease of job ${previous.number} expired ${tooEarlyByMs} ms too early`,
    );
  }

  #checkClaim({ previous, current }: JobChange, before: ModelDraft, after: ModelDraft): void {
    const { token, claim } = current?.run ?? {};
    if (claim === undefined || token === undefined || token === previous.run.token) return;
    assertInvariant(
      token > before.token,
      `job ${previous.number} was claimed with stale fencing token ${token}`,
    );
    const allJobs = [...getJobs(after).values()];
    const isUnchanged = (job: JobRecord): boolean => getJobs(before).get(job.number) === job;
    const jobWithSameClaim = allJobs.find(
      job => job.run.claim?.id === claim.id && isUnchanged(job),
    );
    assertInvariant(
      jobWithSameClaim === undefined,
      `claim ${claim.id} was served twice: jobs ${jobWithSameClaim?.number} and ${previous.number}`,
    );
    if (!isNeverClaimed(previous) || claim.place !== previous.sortKey) return;
    // Beyond the quota, a job that reads the results of others may go first.
    const { usedBytes = 0, quotaBytes = 0 } = after.at.usage ?? {};
    if (usedBytes > quotaBytes && previous.flow?.parents.length) return;
    const skippedJob = allJobs.find(
      job =>
        job.queue === previous.queue &&
        job.group === previous.group &&
        isNeverClaimed(job) &&
        isUnchanged(job) &&
        hasClaimPrecedence(job, previous),
    );
    assertInvariant(
      skippedJob === undefined,
      `job ${previous.number} was claimed out of order, before job ${skippedJob?.number}`,
    );
  }

  /** Records the earliest time at which the claim may expire, allowing for a fast clock. */
  #recordLease({ run: { token, claim } }: JobRecord, appendedAtMs: number): void {
    if (claim === undefined) return;
    const minLeaseMs = claim.leaseMs / (1 + this.#clockDrift) - roundingToleranceMs;
    this.#earliestExpiryByToken.set(token, appendedAtMs + minLeaseMs);
  }

  /** Checks that every job with an acknowledged completion is still done or was deleted. */
  check(draft: ModelDraft): void {
    for (const [number, token] of this.#completionTokens) {
      if (this.#retriedJobs.has(number)) continue;
      const job = getJobs(draft).get(number);
      const isStillDone = job === undefined || (job.state === 'done' && job.run.token === token);
      assertInvariant(
        isStillDone,
        `job ${number} was acknowledged as completed, but its final state is ${job?.state}`,
      );
    }
  }
}
