import type { LeaderFinder } from '../connection/leader-finder.ts';

/**
 * Detects a leader that stops responding (paused, partitioned or powered off) while commands are
 * pending. If no data moves in either direction, the connection is dropped. Outgoing progress alone
 * is ambiguous: the link may be slow, or buffers may be filling in front of a dead machine. In that
 * case the connection is dropped only if leader discovery finds a different leader.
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

  /** Starts waiting for a response from `server`. Running timers are not reset. */
  expect(server: string): void {
    this.#standstill ??= setTimeout(() => this.#lost(undefined), this.#stallMs);
    this.#silence ??= this.#searchAfter(this.#stallMs, server);
  }

  /** Records that outgoing data was flushed. */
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
      // Without a leader, search again at once; the finder applies its own backoff.
      if (leader === undefined) this.#silence = this.#searchAfter(0, server);
      else if (leader === server) this.#silence = this.#searchAfter(this.#stallMs, server);
      else this.#lost(leader);
    }, delayMs);
    return timer;
  }
}
