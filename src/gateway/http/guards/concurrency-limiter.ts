import { setTimeout as wait } from 'node:timers/promises';
import { ClusterError } from '../../../common/errors/cluster-error.ts';
import type { Exchange } from '../exchange.ts';
import { leftMs } from '../request-state.ts';

/** Whoever is let in shall have an answer by then: well before the deadline of most. */
const promptMs = 2000;
/** As long as answers come so soon, more can be let in. */
const quickMs = 500;
/** So many are let in, however slow it goes; and so many before it is known how fast it goes. */
const [writesMin, writesFirst] = [16, 1024];
/** What the answer says, too. */
const retryAfterMs = 1000;
/** Nobody is held for longer, however often it has come too early. */
const holdMaxMs = 4 * retryAfterMs;

/** Thrown by the thousand when it is thrown at all, so it is made once. */
const tooMuch = new ClusterError('overloaded', 'more is under way here than can be done soon');

/** Of a write that was let in. */
type Stay = {
  /** So many were there with it. */
  readonly besides: number;
  /** Its body has come: time that a client takes to send it says nothing of us. */
  wholeAtMs: number;
  /** Of its body, so far. */
  bytes: number;
  isOver: boolean;
};

/**
 * Lets in no more writes than can be done soon. How many these are shows when answers are late:
 * whoever had so many beside it and took so long says what would have been quick enough.
 */
export class Turnstile {
  readonly #writesMax: number;
  readonly #bytesMax: number;
  readonly #hasLeader: () => boolean;
  readonly #nowMs: () => number;
  #limit: number;
  #writes = 0;
  #refusedCount = 0;
  /** No answer has been in time since then. */
  #lateSinceMs: number | undefined;
  /** Of the bodies of all that are under way, as far as they have come. */
  #bytes = 0;
  /** When those who were turned away may come again, and how long that is. */
  readonly #turnedAway = new WeakMap<object, { readonly untilMs: number; readonly ms: number }>();

  constructor(options: {
    readonly writesMax: number;
    readonly bytesMax: number;
    /** While nobody leads, it is not the number of writes that makes them late. */
    readonly hasLeader: () => boolean;
    readonly nowMs?: () => number;
  }) {
    this.#writesMax = options.writesMax;
    this.#bytesMax = options.bytesMax;
    this.#hasLeader = options.hasLeader;
    this.#nowMs = options.nowMs ?? (() => performance.now());
    this.#limit = Math.min(writesFirst, options.writesMax);
  }

  /** So many writes are let in at a time. */
  get limit(): number {
    return this.#limit;
  }

  get refusedCount(): number {
    return this.#refusedCount;
  }

  /** Runs a write; rejects when there is no room for it. */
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
      // That a body never came whole says nothing of us; and whoever is refused is so at once.
      const isTelling = req.complete && !stay.isOver && (isAnswered || tookMs > promptMs);
      if (isTelling) this.#learn(Math.max(stay.besides, this.#writes), tookMs);
      this.#leave(stay);
    }
  }

  /**
   * Whoever comes again at once would be turned away again and again, and that would take the time
   * in which others are served: each time it is held twice as long. Returns how long it had to be.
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
      // After a change of the leader all are late, once.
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
