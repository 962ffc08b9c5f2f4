import type { LeaderFinder } from '../connection/leader-finder.ts';

/**
 * Notices a leader that says nothing (paused, cut off, without power) while commands wait for it.
 * When nothing moves in either direction, it is given up. That messages still leave proves little:
 * the line may be slow, or they may only fill the buffers before a dead machine. Then the servers
 * are asked, and it is left only for a successor.
 */
export class StallGuard {
  readonly #finder: LeaderFinder;
  readonly #stallMs: number;
  readonly #lost: (successor: string | undefined) => void;
  #standstill: NodeJS.Timeout | undefined;
  #silence: NodeJS.Timeout | undefined;

  constructor(
    { finder, stallMs }: { readonly finder: LeaderFinder; readonly stallMs: number },
    lost: (successor: string | undefined) => void,
  ) {
    this.#finder = finder;
    this.#stallMs = stallMs;
    this.#lost = lost;
  }

  /** This server owes an answer. A wait that has begun goes on. */
  expect(server: string): void {
    this.#standstill ??= setTimeout(() => this.#lost(undefined), this.#stallMs);
    this.#silence ??= this.#searchAfter(this.#stallMs, server);
  }

  /** A part of what was written has left. */
  progressed(): void {
    this.#standstill?.refresh();
  }

  stop(): void {
    clearTimeout(this.#standstill);
    clearTimeout(this.#silence);
    this.#standstill = undefined;
    this.#silence = undefined;
  }

  #searchAfter(delayMs: number, server: string): NodeJS.Timeout {
    const timer = setTimeout(async () => {
      await this.#finder.find();
      if (this.#silence !== timer) return;
      const { leader } = this.#finder;
      // While nobody leads, the finder sets the pace.
      if (leader === undefined) this.#silence = this.#searchAfter(0, server);
      else if (leader === server) this.#silence = this.#searchAfter(this.#stallMs, server);
      else this.#lost(leader);
    }, delayMs);
    return timer;
  }
}
