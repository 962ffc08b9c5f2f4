import { ClusterError } from '../../../common/errors/cluster-error.ts';
import { system, wait } from '../../../common/platform/system.ts';
import { OverloadDetector } from '../../../common/resource-usage.ts';
import { cheapWriteMaxBytes } from '../../../machines/runtime/quota/write-cost.ts';
import type { Exchange } from '../exchange.ts';
import { requireTimeLeftMs } from '../request-state.ts';
import { BulkBacklog } from './bulk-backlog.ts';
import { claimSpareCapacity } from './spare-capacity.ts';

/** The latency target for admitted writes, well below the default request deadline. */
const targetLatencyMs = 2000;
/** The limit can grow while latency is below this value. */
const lowLatencyMs = 500;
/** The minimum and the initial concurrency limit. */
const [concurrencyLimitMin, initialLimit] = [16, 1024];
/** A write needs this multiple of its expected latency before its deadline. */
const deadlineMargin = 1.5;
/** A write in the bulk lane may wait for only half of a short deadline. */
const bulkDeadlineMargin = 2;
/** Up to about this many concurrent writes share log syncs, and do not delay each other. */
const batchedWrites = 64;
/** The weight of one write in the moving averages of latency and concurrency. */
const sampleWeight = 1 / 16;
/** Matches the Retry-After header of a rejection. */
const retryAfterMs = 1000;
/** The longest delay imposed on a client that keeps retrying too early. */
const backoffMaxMs = 4 * retryAfterMs;
/** Capacity beyond the limits, for writes that delete, revoke or finish work. */
const [spareWritesMax, spareMaxBytes] = [64, 4 * 1024 * 1024];

/** Allocated once, because under overload it is thrown thousands of times. */
const overloadedError = new ClusterError(
  'overloaded',
  'the gateway is overloaded: too many writes in flight',
);

/** The state of an admitted write. */
type AdmittedWrite = {
  /** The number of writes in flight at admission, including this one. */
  concurrency: number;
  /** When the body was complete. Latency is measured from here to exclude upload time. */
  receivedAtMs: number;
  bytes: number;
  /** False while the body is arriving, and after `release`. */
  hasSlot: boolean;
  /** Set while the write is in the bulk lane. */
  leaveBacklog: ((latencyMs?: number) => void) | undefined;
};

/**
 * Adaptive concurrency limit for writes, which applies backpressure to clients. The limit shrinks
 * when latency stays above 2 s and grows while busy and below 500 ms. Excess writes are rejected
 * with `overloaded` (HTTP 429), and so are writes whose deadline is too close for the recent latency.
 * Large writes, and others in the bulk lane, wait by design, so they hold no slot and have their own latency estimate.
 */
export class ConcurrencyLimiter {
  readonly overload = new OverloadDetector();
  readonly #spare = { writes: 0, bytes: 0 };
  readonly #concurrencyLimitMax: number;
  readonly #inFlightBytesMax: number;
  readonly #hasLeader: () => boolean;
  readonly #nowMs: () => number;
  #limit: number;
  #writesInFlight = 0;
  #rejectedCount = 0;
  #recentLatencyMs = 0;
  /** The concurrency at which `#recentLatencyMs` was measured. */
  #recentConcurrency = 0;
  /** Every write has missed the latency target since this time. */
  #slowSinceMs: number | undefined;
  /** Body bytes, summed over all writes in flight. */
  #bytesInFlight = 0;
  /** It counts only against large bodies, so that cheap writes keep their room. */
  readonly #backlog = new BulkBacklog();
  /** The end time and duration of the backoff for each socket that had a write rejected. */
  readonly #backoffBySocket = new WeakMap<
    object,
    { readonly untilMs: number; readonly ms: number }
  >();

  constructor(options: {
    readonly writesMax: number;
    readonly bytesMax: number;
    /** Latency without a leader is not caused by load, so it does not reduce the limit. */
    readonly hasLeader: () => boolean;
    readonly nowMs?: () => number;
  }) {
    this.#concurrencyLimitMax = options.writesMax;
    this.#inFlightBytesMax = options.bytesMax;
    this.#hasLeader = options.hasLeader;
    this.#nowMs = options.nowMs ?? (() => system.now());
    this.#limit = Math.min(initialLimit, options.writesMax);
  }

  /** The current maximum number of concurrent writes. */
  get limit(): number {
    return this.#limit;
  }

  get refusedCount(): number {
    return this.#rejectedCount;
  }

  /** Counts a write that was rejected due to overload before it reached the limiter. */
  countRefusal(): void {
    this.#rejectedCount += 1;
  }

  /**
   * Runs a write, or rejects with `overloaded` if a limit is reached or it would time out. A write
   * whose body is still arriving is checked again once the body is complete.
   */
  async run(ctx: Exchange, run: () => Promise<void>): Promise<void> {
    const { req, state } = ctx;
    const backoffMs = this.#backoffBySocket.has(req.socket) ? await this.#delayEarlyRetry(ctx) : 0;
    if (!this.#hasRoom(ctx, Number(req.headers['content-length'] ?? 0))) {
      const refuse = (): Error => this.#refuse(ctx, backoffMs);
      if (this.#spare.writes >= spareWritesMax || !claimSpareCapacity(req, refuse)) throw refuse();
      return this.#runOnSpare(ctx, run);
    }
    const write = this.#admit();
    state.permit = {
      suspend: () => this.#release(write),
      addBody: bytes => this.#addBody(ctx, write, bytes),
      release: () => {
        this.#release(write);
        this.#releaseBulk(write);
      },
      markBulk: () => this.#markBulk(write),
    };
    let hasSucceeded = false;
    try {
      await run();
      hasSucceeded = true;
    } finally {
      const latencyMs = this.#nowMs() - write.receivedAtMs;
      // Incomplete uploads, long polls and fast failures do not reflect the cluster's latency.
      const isMeasured = req.complete && write.hasSlot;
      if (isMeasured && (hasSucceeded || latencyMs > this.#recentLatencyMs)) {
        this.#recentLatencyMs += sampleWeight * (latencyMs - this.#recentLatencyMs);
        this.#recentConcurrency += sampleWeight * (write.concurrency - this.#recentConcurrency);
      }
      if (isMeasured && (hasSucceeded || latencyMs > targetLatencyMs))
        this.#adjustLimit(Math.max(write.concurrency, this.#writesInFlight), latencyMs);
      this.#release(write);
      this.#releaseBulk(write, hasSucceeded ? latencyMs : undefined);
    }
  }

  #hasRoom(ctx: Exchange, bodyBytes: number): boolean {
    const isLarge = bodyBytes > cheapWriteMaxBytes;
    const { endsAtMs = Number.POSITIVE_INFINITY } = ctx.state;
    if (isLarge && endsAtMs - this.#nowMs() < bulkDeadlineMargin * this.#backlog.expectedLatencyMs)
      return false;
    const usedBytes = this.#bytesInFlight + (isLarge ? this.#backlog.bytes : 0);
    const exceedsByteLimit = usedBytes > 0 && usedBytes + bodyBytes > this.#inFlightBytesMax;
    return !exceedsByteLimit && this.#writesInFlight < this.#limit && !this.#wouldTimeOut(ctx);
  }

  #refuse({ req }: Exchange, lastBackoffMs: number): Error {
    const ms = Math.min(Math.max(retryAfterMs, 2 * lastBackoffMs), backoffMaxMs);
    this.#backoffBySocket.set(req.socket, { untilMs: this.#nowMs() + ms, ms });
    this.#rejectedCount += 1;
    return overloadedError;
  }

  async #runOnSpare({ state }: Exchange, run: () => Promise<void>): Promise<void> {
    const spare = this.#spare;
    const own = { writes: 0, bytes: 0 };
    const hold = (writes: number, bytes: number): void => {
      spare.writes += writes - own.writes;
      spare.bytes += bytes - own.bytes;
      Object.assign(own, { writes, bytes });
    };
    const addBody = (bytes: number): Error | undefined => {
      hold(1, bytes);
      const isFull = spare.writes > spareWritesMax || spare.bytes > spareMaxBytes;
      return isFull ? overloadedError : undefined;
    };
    const release = (): void => hold(0, 0);
    state.permit = { suspend: release, addBody, release };
    hold(1, 0);
    try {
      await run();
    } finally {
      hold(0, 0);
      delete state.permit;
    }
  }

  /**
   * A write that times out costs as much as one that succeeds, and leaves its outcome unknown. A few
   * writes are always admitted, so that the latency estimate can recover.
   */
  #wouldTimeOut({ state: { endsAtMs = Number.POSITIVE_INFINITY } }: Exchange): boolean {
    if (this.#writesInFlight < concurrencyLimitMin) return false;
    // Latency grows with concurrency (Little's law), but is measured only after a burst is admitted.
    const growth = this.#writesInFlight / Math.max(batchedWrites, this.#recentConcurrency);
    const expectedLatencyMs = this.#recentLatencyMs * Math.max(1, growth);
    return endsAtMs - this.#nowMs() < deadlineMargin * expectedLatencyMs;
  }

  /**
   * Delays a client that retries before its backoff ends, because a tight loop of rejections would
   * take CPU time from other requests. The backoff doubles with each early retry. Returns the
   * backoff that was enforced, or 0.
   */
  async #delayEarlyRetry(ctx: Exchange): Promise<number> {
    const { socket } = ctx.req;
    const backoff = this.#backoffBySocket.get(socket);
    if (backoff === undefined) return 0;
    this.#backoffBySocket.delete(socket);
    const delayMs = Math.min(backoff.untilMs - this.#nowMs(), requireTimeLeftMs(ctx) / 2);
    if (delayMs <= 0) return 0;
    await wait(delayMs);
    return backoff.ms;
  }

  #admit(): AdmittedWrite {
    this.#writesInFlight += 1;
    return {
      concurrency: this.#writesInFlight,
      receivedAtMs: this.#nowMs(),
      bytes: 0,
      hasSlot: true,
      leaveBacklog: undefined,
    };
  }

  #addBody(ctx: Exchange, write: AdmittedWrite, bytes: number): Error | undefined {
    if (!write.hasSlot) {
      const refuse = (): Error => this.#refuse(ctx, 0);
      if (!this.#hasRoom(ctx, bytes) && !claimSpareCapacity(ctx.req, refuse)) return refuse();
      Object.assign(write, this.#admit());
    }
    write.bytes = bytes;
    this.#bytesInFlight += bytes;
    if (bytes > cheapWriteMaxBytes) this.#markBulk(write);
    return undefined;
  }

  #release(write: AdmittedWrite): void {
    if (!write.hasSlot) return;
    write.hasSlot = false;
    this.#writesInFlight -= 1;
    this.#bytesInFlight -= write.bytes;
  }

  #markBulk(write: AdmittedWrite): void {
    if (!write.hasSlot) return;
    this.#release(write);
    write.leaveBacklog = this.#backlog.add(write.bytes);
  }

  #releaseBulk(write: AdmittedWrite, latencyMs?: number): void {
    write.leaveBacklog?.(latencyMs);
    write.leaveBacklog = undefined;
  }

  #adjustLimit(concurrency: number, latencyMs: number): void {
    const nowMs = this.#nowMs();
    if (latencyMs > targetLatencyMs) {
      this.#slowSinceMs ??= nowMs;
      // A leader change delays all writes once, so only sustained latency reduces the limit.
      if (nowMs - this.#slowSinceMs < targetLatencyMs || !this.#hasLeader()) return;
      const sustainableLimit = Math.floor((concurrency * targetLatencyMs) / latencyMs);
      this.#limit = Math.max(concurrencyLimitMin, Math.min(this.#limit, sustainableLimit));
      return;
    }
    this.#slowSinceMs = undefined;
    const isBusy = 2 * concurrency > this.#limit;
    if (isBusy && latencyMs < lowLatencyMs)
      this.#limit = Math.min(this.#concurrencyLimitMax, this.#limit + 1);
  }
}
