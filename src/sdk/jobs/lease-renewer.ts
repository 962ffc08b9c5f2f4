import { jobsPerClaimMax } from '../../machines/jobs/worker-operations.ts';
import type { Held, HoldState, JobDoor } from './backend.ts';

export type HeldJob = Held & {
  readonly leaseMs: number;
  /** The last renewal by `processNowMs`, for a job taken over from another renewer. */
  readonly renewedAtMs?: number;
};
/** Leases that the cluster extended, and the `processNowMs` at which the request was sent. */
export type LeaseRenewals = { readonly tokens: readonly number[]; readonly atMs: number };
/** Instructs the renewer to start or stop renewing leases. */
export type ToHeart =
  | { readonly type: 'begin'; readonly jobs: readonly HeldJob[] }
  | { readonly type: 'end'; readonly tokens: readonly number[] };
/** Notifies the worker that it no longer holds a job. */
export type FromHeart = { readonly token: number; readonly standing: Exclude<HoldState, 'held'> };

export type RenewerMessage = FromHeart | LeaseRenewals | 'ready';

/** Monotonic milliseconds with the same origin in every thread. */
export const processNowMs = (): number => Number(process.hrtime.bigint()) / 1e6;

/** Cancelled jobs are noticed within this time. */
const lookEveryMs = 500;
/** A lease is renewed after this fraction of its duration. */
const renewedShare = 1 / 3;
/** Fraction of a lease to rely on: the local clock may be 10% slow and the leader's 10% fast. */
const trustedShare = 0.8;

type Beating = HeldJob & { renewsAtMs: number; lostAtMs: number; readonly sinceMs: number };

/**
 * Renews job leases and reports lost ones. It runs in its own thread, so renewal continues while a
 * handler blocks the worker's event loop.
 */
export class Heart {
  readonly #door: JobDoor;
  readonly #tell: (lost: FromHeart) => void;
  readonly #jobs = new Map<number, Beating>();
  readonly #timer: NodeJS.Timeout;
  readonly #onRenewed: (renewals: LeaseRenewals) => void;
  /** Tracked per kind, so that an unanswered status poll does not delay renewals. */
  readonly #inFlight = new Set<'renew' | 'poll'>();

  constructor(
    door: JobDoor,
    tell: (lost: FromHeart) => void,
    onRenewed: (renewals: LeaseRenewals) => void = () => undefined,
  ) {
    this.#onRenewed = onRenewed;
    this.#door = door;
    this.#tell = tell;
    this.#timer = setInterval(() => {
      // Expire leases locally: in a partition, requests hang while another worker gets the job.
      this.#loseOverdue();
      this.#look().catch(() => undefined);
    }, lookEveryMs);
  }

  hear(word: ToHeart): void {
    if (word.type === 'end') {
      for (const token of word.tokens) this.#jobs.delete(token);
      return;
    }
    const sinceMs = processNowMs();
    for (const job of word.jobs) {
      const beating = { ...job, sinceMs, renewsAtMs: 0, lostAtMs: 0 };
      this.#trust(beating, job.renewedAtMs ?? sinceMs);
      this.#jobs.set(job.token, beating);
    }
  }

  close(): void {
    clearInterval(this.#timer);
  }

  #trust(job: Beating, sinceMs: number): void {
    job.renewsAtMs = sinceMs + renewedShare * job.leaseMs;
    job.lostAtMs = sinceMs + trustedShare * job.leaseMs;
  }

  async #look(): Promise<void> {
    const nowMs = processNowMs();
    const old = [...this.#jobs.values()].filter(
      ({ sinceMs }) => nowMs - sinceMs >= lookEveryMs / 2,
    );
    const due = old.filter(({ renewsAtMs }) => renewsAtMs <= nowMs + lookEveryMs);
    const others = old.filter(({ renewsAtMs }) => renewsAtMs > nowMs + lookEveryMs);
    await Promise.all([this.#send('renew', due), this.#send('poll', others)]);
  }

  async #send(kind: 'renew' | 'poll', jobs: readonly Beating[]): Promise<void> {
    if (this.#inFlight.has(kind)) return;
    this.#inFlight.add(kind);
    await Promise.allSettled(
      piecesOf(jobs).map(chunk => (kind === 'renew' ? this.#renew(chunk) : this.#ask(chunk))),
    );
    this.#inFlight.delete(kind);
  }

  #loseOverdue(): void {
    const nowMs = processNowMs();
    for (const job of this.#jobs.values()) if (job.lostAtMs <= nowMs) this.#lose(job, 'lost');
  }

  async #renew(jobs: readonly Beating[]): Promise<void> {
    const askedAtMs = processNowMs();
    const words = jobs.map(({ id, token }) => ({ action: 'heartbeat', id, token }) as const);
    const answers = await this.#door.settle(words);
    for (const [at, job] of jobs.entries()) {
      const { accepted, cancelled } = answers[at] ?? { accepted: false, cancelled: false };
      if (accepted) this.#trust(job, askedAtMs);
      else this.#lose(job, cancelled ? 'cancelled' : 'lost');
    }
    const tokens = jobs.filter((_, at) => answers[at]?.accepted).map(({ token }) => token);
    this.#onRenewed({ tokens, atMs: askedAtMs });
  }

  async #ask(jobs: readonly Beating[]): Promise<void> {
    const standings = await this.#door.standings(jobs);
    for (const [at, job] of jobs.entries()) {
      const standing = standings[at] ?? 'lost';
      if (standing !== 'held') this.#lose(job, standing);
    }
  }

  #lose({ token }: Beating, standing: FromHeart['standing']): void {
    if (this.#jobs.delete(token)) this.#tell({ token, standing });
  }
}

const piecesOf = (jobs: readonly Beating[]): (readonly Beating[])[] =>
  Array.from({ length: Math.ceil(jobs.length / jobsPerClaimMax) }, (_, at) =>
    jobs.slice(at * jobsPerClaimMax, (at + 1) * jobsPerClaimMax),
  );
