import { system, type Timer } from '../../../common/platform/system.ts';
import { jobsPerClaimMax } from '../../../machines/jobs/limits.ts';
import { firstAttemptMaxMs } from '../../session/retry.ts';
import type { HoldState, JobBackend, JobToken } from '../backend/backend.ts';
import { readCompletion } from './read-completion.ts';

export type HeldJob = JobToken & {
  readonly leaseMs: number;
  /**
   * Time of the lease's last renewal, from `processNowMs`. Set when the job is taken over from
   * another renewer.
   */
  readonly renewedAtMs?: number;
};
/** Leases that the cluster extended, and the `processNowMs` at which the request was sent. */
export type LeaseRenewals = { readonly tokens: readonly number[]; readonly atMs: number };
/** Instructs the renewer to start or stop renewing leases. */
export type RenewerCommand =
  | { readonly type: 'begin'; readonly jobs: readonly HeldJob[] }
  | { readonly type: 'end'; readonly tokens: readonly number[] };
/** Notifies the worker that it no longer holds a job, or cannot be sure that it does. */
export type LeaseLoss = { readonly token: number } & (
  | { readonly standing: Exclude<HoldState, 'held'> }
  /** The lease may have ended, because no renewal has succeeded in time. Renewals go on. */
  | { readonly standing: 'unconfirmed' }
  /** A transaction has completed the job under this token. */
  | { readonly standing: 'completed'; readonly result: unknown }
);

export type RenewerMessage = LeaseLoss | LeaseRenewals | 'ready';

/** Monotonic milliseconds with the same origin in every thread. */
export const processNowMs = (): number => Number(process.hrtime.bigint()) / 1e6;

/** Cancelled jobs are noticed within this time. */
const pollIntervalMs = 500;
/** A lease is renewed after this fraction of its duration. */
const renewAfterFraction = 1 / 3;
/** Fraction of a lease to rely on: the local clock may be 10% slow and the leader's 10% fast. */
const trustedLeaseFraction = 0.8;
/** A request moves to another connection after this fraction of a lease, in time to renew it. */
const attemptLeaseFraction = 0.2;
const attemptMinMs = 500;
/** Limits how long the check for a completion delays the abort of a job that is really lost. */
const completionReadMaxMs = 400;

type TrackedLease = HeldJob & { renewsAtMs: number; lostAtMs: number; readonly sinceMs: number };

/**
 * Renews job leases and reports lost ones. It runs in its own thread, so renewal continues while a
 * handler blocks the worker's event loop.
 */
export class LeaseRenewer {
  readonly #backend: JobBackend;
  readonly #onLost: (leaseLoss: LeaseLoss) => void;
  readonly #jobs = new Map<number, TrackedLease>();
  readonly #timer: Timer;
  readonly #onRenewed: (renewals: LeaseRenewals) => void;
  /**
   * The kinds of request in flight. They are tracked separately, so that an unanswered status poll
   * does not delay lease renewals.
   */
  readonly #requestsInFlight = new Set<'renew' | 'poll'>();

  constructor(
    backend: JobBackend,
    onLost: (leaseLoss: LeaseLoss) => void,
    onRenewed: (renewals: LeaseRenewals) => void = () => undefined,
  ) {
    this.#onRenewed = onRenewed;
    this.#backend = backend;
    this.#onLost = onLost;
    this.#timer = system.setInterval(() => {
      // Expire leases locally: in a partition, requests hang while another worker gets the job.
      this.#expireOverdueLeases();
      this.#tick().catch(() => undefined);
    }, pollIntervalMs);
  }

  handle(command: RenewerCommand): void {
    if (command.type === 'end') {
      for (const token of command.tokens) this.#jobs.delete(token);
      return;
    }
    const sinceMs = processNowMs();
    for (const job of command.jobs) {
      const lease = { ...job, sinceMs, renewsAtMs: 0, lostAtMs: 0 };
      this.#setDeadlines(lease, job.renewedAtMs ?? sinceMs);
      this.#jobs.set(job.token, lease);
    }
  }

  close(): void {
    system.clearTimeout(this.#timer);
  }

  #setDeadlines(job: TrackedLease, sinceMs: number): void {
    job.renewsAtMs = sinceMs + renewAfterFraction * job.leaseMs;
    job.lostAtMs = sinceMs + trustedLeaseFraction * job.leaseMs;
  }

  async #tick(): Promise<void> {
    const nowMs = processNowMs();
    const eligibleJobs = [...this.#jobs.values()].filter(
      ({ sinceMs }) => nowMs - sinceMs >= pollIntervalMs / 2,
    );
    const jobsToRenew = eligibleJobs.filter(
      ({ renewsAtMs }) => renewsAtMs <= nowMs + pollIntervalMs,
    );
    const jobsNotDue = eligibleJobs.filter(({ renewsAtMs }) => renewsAtMs > nowMs + pollIntervalMs);
    await Promise.all([this.#send('renew', jobsToRenew), this.#send('poll', jobsNotDue)]);
  }

  async #send(kind: 'renew' | 'poll', jobs: readonly TrackedLease[]): Promise<void> {
    if (this.#requestsInFlight.has(kind)) return;
    this.#requestsInFlight.add(kind);
    await Promise.allSettled(
      splitIntoChunks(jobs).map(chunk =>
        kind === 'renew' ? this.#renew(chunk) : this.#poll(chunk),
      ),
    );
    this.#requestsInFlight.delete(kind);
  }

  #expireOverdueLeases(): void {
    const nowMs = processNowMs();
    for (const job of this.#jobs.values()) {
      if (job.lostAtMs > nowMs) continue;
      // The lease pauses while the cluster is down, so a later renewal may still succeed.
      job.lostAtMs = Number.POSITIVE_INFINITY;
      this.#onLost({ token: job.token, standing: 'unconfirmed' });
    }
  }

  async #renew(jobs: readonly TrackedLease[]): Promise<void> {
    const sentAtMs = processNowMs();
    const requests = jobs.map(({ id, token }) => ({ action: 'heartbeat', id, token }) as const);
    const results = await this.#backend.settle(requests, computeAttemptMs(jobs));
    for (const [index, job] of jobs.entries()) {
      const { accepted, cancelled, state } = results[index] ?? {};
      if (accepted) this.#setDeadlines(job, sentAtMs);
      else if (state === 'done') this.#reportEnded(job);
      else this.#reportLost(job, cancelled ? 'cancelled' : 'lost');
    }
    const tokens = jobs.filter((_, index) => results[index]?.accepted).map(({ token }) => token);
    this.#onRenewed({ tokens, atMs: sentAtMs });
  }

  async #poll(jobs: readonly TrackedLease[]): Promise<void> {
    const statuses = await this.#backend.checkHeld(jobs, computeAttemptMs(jobs));
    for (const [index, job] of jobs.entries()) {
      const status = statuses[index] ?? 'lost';
      if (status === 'lost') this.#reportEnded(job);
      else if (status !== 'held') this.#reportLost(job, status);
    }
  }

  /** Reports a claim that has ended. If its own handler completed the job, it is not lost. */
  #reportEnded(job: TrackedLease): void {
    const { token } = job;
    if (!this.#jobs.delete(token)) return;
    const report = (completion?: { readonly result: unknown }): void =>
      this.#onLost(
        completion ? { token, standing: 'completed', ...completion } : { token, standing: 'lost' },
      );
    readCompletion(this.#backend, job, completionReadMaxMs).then(report, () => report());
  }

  #reportLost({ token }: TrackedLease, status: Exclude<HoldState, 'held'>): void {
    if (this.#jobs.delete(token)) this.#onLost({ token, standing: status });
  }
}

function computeAttemptMs(jobs: readonly HeldJob[]): number {
  const shortestLeaseMs = Math.min(...jobs.map(({ leaseMs }) => leaseMs));
  return Math.min(
    firstAttemptMaxMs,
    Math.max(attemptMinMs, attemptLeaseFraction * shortestLeaseMs),
  );
}

const splitIntoChunks = (jobs: readonly TrackedLease[]): (readonly TrackedLease[])[] =>
  Array.from({ length: Math.ceil(jobs.length / jobsPerClaimMax) }, (_, index) =>
    jobs.slice(index * jobsPerClaimMax, (index + 1) * jobsPerClaimMax),
  );
