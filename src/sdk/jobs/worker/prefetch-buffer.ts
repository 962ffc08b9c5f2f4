import { system, type Timer } from '../../../common/platform/system.ts';
import type { DeliveredJob } from '../backend/backend.ts';
import type { ClaimedJob } from './claimed-job.ts';

/**
 * A prefetched job starts within this time or is released. This bounds how long it can precede a
 * job of higher priority, start after its queue was paused, or be kept from an idle worker.
 */
export const prefetchWaitMaxMs = 1000;
const checkIntervalMs = 250;
/** Prefetching stops for this long after a job had to be released, to limit wasted claims. */
const suspensionMs = 5000;
/** Shorter leases are not renewed reliably, so they could expire because of the wait. */
const leaseMinMs = 3000;

type PrefetchOptions = {
  /** The worker's `prefetch` option. With 0, the buffer accepts no job. */
  readonly capacity: number;
  /** Whether the settings of the worker's queues allow prefetching. */
  readonly isAllowed: () => boolean;
  readonly release: (job: ClaimedJob) => void;
  /** Monotonic clock in milliseconds. */
  readonly now?: () => number;
};

/** Claimed jobs that wait for a free slot, in the order of their claims. */
export class PrefetchBuffer {
  readonly #options: Required<PrefetchOptions>;
  readonly #entries: { readonly job: ClaimedJob; readonly sinceMs: number }[] = [];
  readonly #timer: Timer | undefined;
  #suspendedUntilMs = Number.NEGATIVE_INFINITY;

  constructor(options: PrefetchOptions) {
    this.#options = { now: () => system.now(), ...options };
    if (options.capacity > 0)
      this.#timer = system.setInterval(() => this.#releaseIfOverdue(), checkIntervalMs).unref();
  }

  get capacity(): number {
    return this.#options.capacity;
  }

  get size(): number {
    return this.#entries.length;
  }

  /** Returns how many more jobs the buffer accepts now. */
  countFree(): number {
    const { capacity, now, isAllowed } = this.#options;
    const isEnabled = capacity > 0 && now() >= this.#suspendedUntilMs && isAllowed();
    return isEnabled ? capacity - this.size : 0;
  }

  /** Keeps the job, or releases it if the buffer is full or the job must not wait. */
  offer(job: ClaimedJob): void {
    // The suspension also releases the later jobs of the same claim, which must not overtake it.
    if (!mayWait(job.body)) this.#suspend();
    if (this.countFree() > 0) this.#entries.push({ job, sinceMs: this.#options.now() });
    else this.#options.release(job);
  }

  /** Removes and returns the oldest job that may still start. */
  take(): ClaimedJob | undefined {
    // The timer is late if a handler has blocked the event loop.
    this.#releaseIfOverdue();
    for (let entry = this.#entries.shift(); entry !== undefined; entry = this.#entries.shift()) {
      if (!entry.job.controller.signal.aborted) return entry.job;
      this.#options.release(entry.job);
    }
    return undefined;
  }

  releaseAll(): void {
    for (const { job } of this.#entries.splice(0)) this.#options.release(job);
  }

  close(): void {
    system.clearTimeout(this.#timer);
  }

  #releaseIfOverdue(): void {
    const [oldest] = this.#entries;
    if (oldest === undefined || this.#options.now() - oldest.sinceMs < prefetchWaitMaxMs) return;
    this.#suspend();
    this.releaseAll();
  }

  #suspend(): void {
    this.#suspendedUntilMs = this.#options.now() + suspensionMs;
  }
}

/**
 * Whether a claimed job can wait without harm. Its timeout runs from the claim, so waiting would
 * shorten it. If the worker crashed, a job on its last attempt would become `dead` without running.
 */
const mayWait = (job: DeliveredJob): boolean =>
  job.timeout_ms === null && job.attempt < job.max_attempts && job.lease_ms >= leaseMinMs;
