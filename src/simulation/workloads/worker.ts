import { utf8BytesOf } from '../../common/codec/byte-string.ts';
import { idOf } from '../../machines/jobs/job.ts';
import type { Operation } from '../../machines/runtime/registry.ts';
import type { Surroundings } from '../cluster/environment.ts';
import type { HandedJobs } from '../cluster/replies.ts';
import type { Random } from '../core/random.ts';
import { queues } from '../models/jobs-generators.ts';
import type { SimulatedDesk } from './job-gateway.ts';

type Settling = Extract<Operation, { readonly op: 'jobs.settle' }>;
export type WordOfWorker = Settling['words'][number];
/** Submits a settle request for a job and runs the callback when the response arrives. */
export type Say = (job: HandedJobs[number], word: WordOfWorker, heard: () => void) => void;

const whims = ['works', 'works', 'works', 'sleeps', 'dies'] as const;
type Whim = (typeof whims)[number];

/** The maximum number of jobs in one claim. */
const jobsMax = 3;

/**
 * A worker that claims, runs and settles jobs in a loop. A faulty worker may crash during a job, or
 * stall past its lease and then continue as if it still held the job.
 */
export class SimulatedWorker {
  readonly #name: string;
  readonly #around: Surroundings;
  readonly #desk: SimulatedDesk;
  readonly #say: Say;
  readonly #random: Random;
  readonly #isMoody: boolean;
  #lives = 0;
  #requests = 0;
  #isStopped = false;

  constructor(
    name: string,
    around: Surroundings,
    by: { readonly desk: SimulatedDesk; readonly say: Say },
    draws: { readonly random: Random; readonly isMoody: boolean },
  ) {
    this.#name = name;
    this.#around = around;
    this.#desk = by.desk;
    this.#say = by.say;
    this.#random = draws.random;
    this.#isMoody = draws.isMoody;
  }

  start(): void {
    this.#after(this.#random.next() * this.#around.options.clients.pauseMs, () => this.#ask());
  }

  stop(): void {
    this.#isStopped = true;
  }

  #ask(): void {
    this.#requests += 1;
    const id = `${this.#name} ${this.#requests}`;
    const { electionTimeoutMs } = this.#around.options.timings;
    const [first, second] = this.#random.chance(0.5) ? queues : [queues[1], queues[0]];
    const taker = {
      id,
      worker: `${this.#name}, life ${this.#lives}`,
      queues: [first, second],
      max: 1 + this.#random.below(jobsMax),
      leaseMs: this.#random.chance(0.5) ? this.#around.options.workload.ttlMs : undefined,
    };
    this.#desk.want(taker, jobs => this.#got(jobs));
    // End the long poll after a random timeout.
    this.#after(this.#random.between(1, 5) * electionTimeoutMs, () => this.#desk.settle(id));
  }

  #got(jobs: HandedJobs): void {
    const { marks, options } = this.#around;
    if (jobs.length === 0) {
      marks.note('claim returned no jobs');
      this.start();
      return;
    }
    marks.note('job delivered to a worker', jobs.length);
    const whim: Whim = this.#isMoody ? this.#random.pick(whims) : 'works';
    if (whim !== 'works') marks.note(`worker ${whim}`);
    if (whim === 'dies') {
      this.#lives += 1;
      this.#after(options.workload.ttlMs, () => this.#ask());
      return;
    }
    let left = jobs.length;
    for (const job of jobs) {
      this.#work(job, whim, () => {
        left -= 1;
        if (left === 0) this.start();
      });
    }
  }

  #work(job: HandedJobs[number], whim: Whim, ended: () => void): void {
    const { ttlMs } = this.#around.options.workload;
    const leaseMs = Math.min(job.run.claim?.leaseMs ?? ttlMs, 2 * ttlMs);
    const takesMs = leaseMs * this.#leasesTaken(whim);
    const held = { id: idOf(job), token: job.run.token };
    if (whim === 'works' && this.#random.chance(0.5)) {
      const heartbeat = { type: 'heartbeat', ...held, progress: utf8BytesOf('"half"') } as const;
      this.#after(takesMs / 2, () => this.#say(job, heartbeat, () => undefined));
    }
    const word = this.#lastWord(held);
    this.#after(takesMs, () => this.#say(job, word, ended));
  }

  /**
   * Returns how long a job runs, as a multiple of its lease. Reliable workers use at most half,
   * because settle requests queue up and the lease could otherwise expire on every attempt (seed
   * 1064).
   */
  #leasesTaken(whim: Whim): number {
    if (whim === 'sleeps') return this.#random.between(1, 3);
    return this.#random.next() * (this.#isMoody ? 1 : 0.5);
  }

  #lastWord(held: { readonly id: string; readonly token: number }): WordOfWorker {
    const what = this.#isMoody ? this.#random.next() : 0;
    if (what < 0.7) return { type: 'complete', ...held, result: utf8BytesOf(`${held.token}`) };
    if (what < 0.85) return { type: 'release', ...held };
    const isFinal = this.#random.chance(0.2);
    return { type: 'fail', ...held, error: utf8BytesOf('"moody"'), isFinal, delayMs: undefined };
  }

  #after(delayMs: number, run: () => void): void {
    this.#around.queue.push(this.#around.now() + delayMs, () => {
      if (!this.#isStopped) run();
    });
  }
}
