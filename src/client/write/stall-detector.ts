import { GrowingTimeout } from '../../common/platform/growing-timeout.ts';
import { system, type Timer } from '../../common/platform/system.ts';
import type { LeaderFinder } from '../connection/leader-finder.ts';

export type StallOptions = {
  readonly finder: LeaderFinder;
  /** Time without a response or progress before the leader is looked up again. */
  readonly stallMs: number;
};

/**
 * Detects a leader that stops responding (paused, partitioned or powered off) while commands are
 * pending. If no data moves in either direction, the connection is dropped. Outgoing progress alone
 * is ambiguous: the link may be slow, or buffers may be filling in front of a dead machine. In that
 * case the connection is dropped only if leader discovery finds a different leader.
 */
export class StallDetector {
  readonly #leaderFinder: LeaderFinder;
  readonly #stallMs: number;
  readonly #progressTimeout: GrowingTimeout;
  readonly #onStall: (successor: string | undefined) => void;
  #progressTimer: Timer | undefined;
  #responseTimer: Timer | undefined;

  constructor({ finder, stallMs }: StallOptions, onStall: (successor: string | undefined) => void) {
    this.#leaderFinder = finder;
    this.#stallMs = stallMs;
    this.#progressTimeout = new GrowingTimeout(stallMs);
    this.#onStall = onStall;
  }

  /** Starts waiting for a response from `server`. Running timers are not reset. */
  expect(server: string): void {
    this.#progressTimer ??= system.setTimeout(() => {
      // Resending adds to the load of a leader that is only slow.
      this.#progressTimeout.expire();
      this.#onStall(undefined);
    }, this.#progressTimeout.ms);
    this.watchForSuccessor(server);
  }

  /** Reports a stall only if another server than `server` is found to lead. */
  watchForSuccessor(server: string): void {
    this.#responseTimer ??= this.#scheduleLeaderSearch(this.#stallMs, server);
  }

  /** Records that outgoing data was flushed. */
  recordProgress(): void {
    this.#progressTimer?.refresh();
  }

  stop(): void {
    system.clearTimeout(this.#progressTimer);
    system.clearTimeout(this.#responseTimer);
    this.#progressTimer = undefined;
    this.#responseTimer = undefined;
  }

  #scheduleLeaderSearch(delayMs: number, server: string): Timer {
    const timer = system.setTimeout(async () => {
      await this.#leaderFinder.find();
      if (this.#responseTimer !== timer) return;
      const { leader } = this.#leaderFinder;
      // Without a leader, search again at once; the finder applies its own backoff.
      if (leader === undefined) this.#responseTimer = this.#scheduleLeaderSearch(0, server);
      else if (leader === server)
        this.#responseTimer = this.#scheduleLeaderSearch(this.#stallMs, server);
      else this.#onStall(leader);
    }, delayMs);
    return timer;
  }
}
