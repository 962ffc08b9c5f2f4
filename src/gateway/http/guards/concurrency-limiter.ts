import { setTimeout as wait } from 'node:timers/promises';
import { ClusterError } from '../../../common/errors/cluster-error.ts';
import type { Exchange } from '../exchange.ts';
import { leftMs } from '../request-state.ts';

/** The latency target for admitted writes, well below the default request deadline. */
const promptMs = 2000;
/** The limit can grow while latency is below this value. */
const quickMs = 500;
/** The minimum and the initial concurrency limit. */
const [writesMin, writesFirst] = [16, 1024];
/** Matches the Retry-After header of a rejection. */
const retryAfterMs = 1000;
/** The longest delay imposed on a client that keeps retrying too early. */
const holdMaxMs = 4 * retryAfterMs;

/** Allocated once, because under overload it is thrown thousands of times. */
const tooMuch = new ClusterError(
  'overloaded',
  'the gateway is overloaded: too many writes in flight',
);

/** The state of an admitted write. */
type Stay = {
  /** The number of writes in flight at admission, including this one. */
  readonly besides: number;
  /** When the latest body chunk arrived. Latency is measured from here to exclude upload time. */
  wholeAtMs: number;
  /** Body bytes received so far. */
  bytes: number;
  isOver: boolean;
};

/**
 * Adaptive concurrency limit for writes, which applies backpressure to clients. The limit shrinks
 * when latency stays above 2 s and grows while busy and below 500 ms. Excess writes are rejected
 * with `overloaded` (HTTP 429).
 */
export class Turnstile {
  readonly #writesMax: number;
  readonly #bytesMax: number;
  readonly #hasLeader: () => boolean;
  readonly #nowMs: () => number;
  #limit: number;
  #writes = 0;
  #refusedCount = 0;
  /** Every write has missed the latency target since this time. */
  #lateSinceMs: number | undefined;
  /** Body bytes received so far, summed over all writes in flight. */
  #bytes = 0;
  /** The end time and duration of the backoff for each socket that had a write rejected. */
  readonly #turnedAway = new WeakMap<object, { readonly untilMs: number; readonly ms: number }>();

  constructor(options: {
    readonly writesMax: number;
    readonly bytesMax: number;
    /** Latency without a leader is not caused by load, so it does not reduce the limit. */
    readonly hasLeader: () => boolean;
    readonly nowMs?: () => number;
  }) {
    this.#writesMax = options.writesMax;
    this.#bytesMax = options.bytesMax;
    this.#hasLeader = options.hasLeader;
    this.#nowMs = options.nowMs ?? (() => performance.now());
    this.#limit = Math.min(writesFirst, options.writesMax);
  }

  /** The current maximum number of concurrent writes. */
  get limit(): number {
    return this.#limit;
  }

  get refusedCount(): number {
    return this.#refusedCount;
  }

  /** Runs a write, or rejects with `overloaded` if the count or byte limit is reached. */
  async pass(ctx: Exchange, run: () => Promise<void>): Promise<void> {
    const { req, state } = ctx;
    const heldMs = await this.#holdHasty(ctx);
    const announcedBytes = Number(req.headers['content-length'] ?? 0);
    const isFull = this.#bytes > 0 && this.#bytes + announcedBytes > this.#bytesMax;
    if (isFull || this.#writes >= this.#limit) {
      const ms = Math.min(Math.max(retryAfterMs, 2 * heldMs), holdMaxMs);
      this.#turnedAway.set(req.socket, { untilMs: this.#nowMs() + ms, ms });
      this.#refusedCount += 1;
      throw tooMuch;
    }
    const stay = this.#letIn();
    state.visit = { took: bytes => this.#count(stay, bytes), leave: () => this.#leave(stay) };
    let isAnswered = false;
    try {
      await run();
      isAnswered = true;
    } finally {
      const tookMs = this.#nowMs() - stay.wholeAtMs;
      // Incomplete uploads, long polls and fast failures do not reflect the cluster's latency.
      const isTelling = req.complete && !stay.isOver && (isAnswered || tookMs > promptMs);
      if (isTelling) this.#learn(Math.max(stay.besides, this.#writes), tookMs);
      this.#leave(stay);
    }
  }

  /**
   * Delays a client that retries before its backoff ends, because a tight loop of rejections would
   * take CPU time from other requests. The backoff doubles with each early retry. Returns the
   * backoff that was enforced, or 0.
   */
  async #holdHasty(ctx: Exchange): Promise<number> {
    const { socket } = ctx.req;
    const turned = this.#turnedAway.get(socket);
    if (turned === undefined) return 0;
    this.#turnedAway.delete(socket);
    const holdMs = Math.min(turned.untilMs - this.#nowMs(), leftMs(ctx) / 2);
    if (holdMs <= 0) return 0;
    await wait(holdMs);
    return turned.ms;
  }

  #letIn(): Stay {
    this.#writes += 1;
    return { besides: this.#writes, wholeAtMs: this.#nowMs(), bytes: 0, isOver: false };
  }

  #count(stay: Stay, bytes: number): Error | undefined {
    stay.wholeAtMs = this.#nowMs();
    stay.bytes += bytes;
    this.#bytes += bytes;
    return this.#bytes > this.#bytesMax && this.#bytes > stay.bytes ? tooMuch : undefined;
  }

  #leave(stay: Stay): void {
    if (stay.isOver) return;
    stay.isOver = true;
    this.#writes -= 1;
    this.#bytes -= stay.bytes;
  }

  #learn(besides: number, tookMs: number): void {
    const nowMs = this.#nowMs();
    if (tookMs > promptMs) {
      this.#lateSinceMs ??= nowMs;
      // A leader change delays all writes once, so only sustained latency reduces the limit.
      if (nowMs - this.#lateSinceMs < promptMs || !this.#hasLeader()) return;
      const fitting = Math.floor((besides * promptMs) / tookMs);
      this.#limit = Math.max(writesMin, Math.min(this.#limit, fitting));
      return;
    }
    this.#lateSinceMs = undefined;
    const isWanted = 2 * besides > this.#limit;
    if (isWanted && tookMs < quickMs) this.#limit = Math.min(this.#writesMax, this.#limit + 1);
  }
}
