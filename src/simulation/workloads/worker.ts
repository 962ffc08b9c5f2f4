import { encodeUtf8 } from '../../common/codec/byte-string.ts';
import { getJobId } from '../../machines/jobs/job.ts';
import type { Operation } from '../../machines/runtime/registry.ts';
import type { Environment } from '../cluster/environment.ts';
import type { ClaimedJobs } from '../cluster/replies.ts';
import type { Random } from '../core/random.ts';
import { queueNames } from '../models/jobs/generators.ts';
import type { SimulatedJobGateway } from './job-gateway.ts';

type SettleOperation = Extract<Operation, { readonly op: 'jobs.settle' }>;
export type SettleRequest = SettleOperation['words'][number];
/** Reports a job's outcome to the cluster and runs the callback when the response arrives. */
export type SubmitSettle = (
  job: ClaimedJobs[number],
  request: SettleRequest,
  onResponse: () => void,
) => void;

const behaviours = ['works', 'works', 'works', 'sleeps', 'dies'] as const;
type Behaviour = (typeof behaviours)[number];

/** The maximum number of jobs in one claim. */
const jobsPerClaimMax = 3;

/**
 * A worker that claims, runs and settles jobs in a loop. A faulty worker may crash during a job, or
 * stall past its lease and then continue as if it still held the job.
 */
export class SimulatedWorker {
  readonly #name: string;
  readonly #env: Environment;
  readonly #gateway: SimulatedJobGateway;
  readonly #settle: SubmitSettle;
  readonly #random: Random;
  readonly #isFaulty: boolean;
  /** Whether the worker claims as it reports its last job, instead of awaiting the response. */
  readonly #claimsAhead: boolean;
  #restartCount = 0;
  #claimCount = 0;
  #isStopped = false;

  constructor(
    name: string,
    env: Environment,
    services: { readonly gateway: SimulatedJobGateway; readonly settle: SubmitSettle },
    options: { readonly random: Random; readonly isFaulty: boolean; readonly claimsAhead: boolean },
  ) {
    this.#name = name;
    this.#env = env;
    this.#gateway = services.gateway;
    this.#settle = services.settle;
    this.#random = options.random;
    this.#isFaulty = options.isFaulty;
    this.#claimsAhead = options.claimsAhead;
  }

  start(): void {
    this.#schedule(this.#random.next() * this.#env.options.clients.pauseMs, () => this.#claim());
  }

  stop(): void {
    this.#isStopped = true;
  }

  #claim(settleFollows = false): void {
    if (settleFollows) this.#env.coverage.increment('claim sent ahead of a settle');
    this.#claimCount += 1;
    const id = `${this.#name} ${this.#claimCount}`;
    const { electionTimeoutMs } = this.#env.options.timings;
    const [first, second] = this.#random.chance(0.5) ? queueNames : [queueNames[1], queueNames[0]];
    const request = {
      id,
      worker: `${this.#name}, life ${this.#restartCount}`,
      queues: [first, second],
      max: 1 + this.#random.below(jobsPerClaimMax),
      leaseMs: this.#random.chance(0.5) ? this.#env.options.workload.ttlMs : undefined,
    };
    const onJobs = (jobs: ClaimedJobs): void => this.#runJobs(jobs);
    // Like a worker behind a gateway, every third claim only announces the settle.
    if (settleFollows && this.#claimCount % 3 > 0)
      this.#gateway.claimWithNextWrite(request, onJobs);
    else this.#gateway.claim(request, { settleFollows }, onJobs);
    // End the long poll after a random timeout.
    this.#schedule(this.#random.between(1, 5) * electionTimeoutMs, () =>
      this.#gateway.stopWaiting(id),
    );
  }

  #runJobs(jobs: ClaimedJobs): void {
    const { coverage, options } = this.#env;
    if (jobs.length === 0) {
      coverage.increment('claim returned no jobs');
      this.start();
      return;
    }
    coverage.increment('job delivered to a worker', jobs.length);
    const behaviour: Behaviour = this.#isFaulty ? this.#random.pick(behaviours) : 'works';
    if (behaviour !== 'works') coverage.increment(`worker ${behaviour}`);
    if (behaviour === 'dies') {
      this.#restartCount += 1;
      this.#schedule(options.workload.ttlMs, () => this.#claim());
      return;
    }
    let remainingJobCount = jobs.length;
    for (const job of jobs) {
      this.#runJob(job, behaviour, () => {
        remainingJobCount -= 1;
        if (remainingJobCount > 0) return;
        if (this.#claimsAhead) this.#claim(true);
        else this.start();
      });
    }
  }

  #runJob(job: ClaimedJobs[number], behaviour: Behaviour, onEnded: () => void): void {
    const { ttlMs } = this.#env.options.workload;
    const leaseMs = Math.min(job.run.claim?.leaseMs ?? ttlMs, 2 * ttlMs);
    const durationMs = leaseMs * this.#pickLeaseMultiple(behaviour);
    const claim = { id: getJobId(job), token: job.run.token };
    if (behaviour === 'works' && this.#random.chance(0.5)) {
      const heartbeat = { type: 'heartbeat', ...claim, progress: encodeUtf8('"half"') } as const;
      this.#schedule(durationMs / 2, () => this.#settle(job, heartbeat, () => undefined));
    }
    const request = this.#pickOutcome(claim);
    this.#schedule(durationMs, () => {
      if (this.#claimsAhead) onEnded();
      this.#settle(job, request, this.#claimsAhead ? () => undefined : onEnded);
    });
  }

  /**
   * Returns how long a job runs, as a multiple of its lease duration. Reliable workers use at most
   * half the lease. Reporting the result takes time too, so the lease could otherwise expire on
   * every attempt (seed 1064).
   */
  #pickLeaseMultiple(behaviour: Behaviour): number {
    if (behaviour === 'sleeps') return this.#random.between(1, 3);
    return this.#random.next() * (this.#isFaulty ? 1 : 0.5);
  }

  #pickOutcome(claim: { readonly id: string; readonly token: number }): SettleRequest {
    const randomFraction = this.#isFaulty ? this.#random.next() : 0;
    // Every other result is too large to be exempt from the memory quota.
    const result = encodeUtf8(`${claim.token}`.padEnd(claim.token % 2 === 0 ? 600 : 0));
    if (randomFraction < 0.7) return { type: 'complete', ...claim, result };
    if (randomFraction < 0.85) return { type: 'release', ...claim };
    const isFinal = this.#random.chance(0.2);
    return { type: 'fail', ...claim, error: encodeUtf8('"moody"'), isFinal, delayMs: undefined };
  }

  #schedule(delayMs: number, run: () => void): void {
    this.#env.queue.push(this.#env.now() + delayMs, () => {
      if (!this.#isStopped) run();
    });
  }
}
