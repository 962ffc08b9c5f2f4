import type { Timers } from '../core/environment.ts';
import type { Host } from '../core/host.ts';

/** A period, on the monotonic clock, in which this process read no requests. */
export type Stall = { readonly startMs: number; readonly endMs: number };

/** A timer that is later than this indicates a stall. */
const stallThresholdMs = 50;
/** The time that a stalled leader needs to read and confirm the renewals that waited for it. */
export const renewalGraceMs = 250;
const recoveryMinMs = 1000;

/**
 * Returns the time by which live holders have renewed after a stall. A later deadline needs no
 * extension. The longer the stall, the more holders have timed out and must reconnect.
 */
export const recoveredAtMs = ({ startMs, endMs }: Stall): number =>
  endMs + Math.max(recoveryMinMs, endMs - startMs);

type Context = { readonly host: Pick<Host, 'now'>; readonly timers: Pick<Timers, 'after'> };

/**
 * Measures stalls of the process, whatever their cause, by how late a timer is. The interval before
 * the timer is due never counts, so even back-to-back stalls do not cover all time.
 */
export class StallMonitor {
  readonly #context: Context;
  readonly #onStall: (stall: Stall) => void;
  readonly #onInterval: () => void;
  readonly #isPaused: () => boolean;
  #timer:
    | { readonly dueAtMs: number; readonly intervalMs: number; readonly cancel: () => void }
    | undefined;
  #checkedAtMs = Number.NEGATIVE_INFINITY;
  #pausedAtMs: number | undefined;

  /**
   * `onInterval` runs when an interval has passed. Monitoring ends unless it calls `watch`. The time
   * in which `check` finds `isPaused` true counts as one stall, although timers keep running.
   */
  constructor(
    context: Context,
    onStall: (stall: Stall) => void,
    onInterval: () => void,
    isPaused = (): boolean => false,
  ) {
    this.#context = context;
    this.#onStall = onStall;
    this.#onInterval = onInterval;
    this.#isPaused = isPaused;
  }

  /** Ensures that a stall is noticed that begins within `intervalMs`, or lasts beyond it. */
  watch(intervalMs: number): void {
    const dueAtMs = this.#context.host.now() + intervalMs;
    if (this.#timer === undefined || this.#timer.dueAtMs > dueAtMs + stallThresholdMs)
      this.#setTimer(intervalMs);
  }

  /**
   * Reports a stall that has just ended. Call it before acting on a deadline, because other
   * callbacks may run before the overdue timer.
   */
  check(): void {
    const pausedAtMs = this.#pausedAtMs;
    this.#pausedAtMs = undefined;
    if (this.#timer === undefined) return;
    const endMs = this.#context.host.now();
    const startMs = pausedAtMs ?? Math.max(this.#timer.dueAtMs, this.#checkedAtMs);
    if (this.#isPaused()) {
      this.#pausedAtMs = Math.min(startMs, endMs);
      return;
    }
    this.#checkedAtMs = endMs;
    if (endMs - startMs <= stallThresholdMs) return;
    this.#setTimer(Math.min(this.#timer.intervalMs, 2 * stallThresholdMs));
    this.#onStall({ startMs, endMs });
  }

  stop(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
  }

  #setTimer(intervalMs: number): void {
    const { host, timers } = this.#context;
    this.stop();
    const cancel = timers.after(intervalMs, () => {
      this.check();
      this.stop();
      this.#onInterval();
    });
    this.#timer = { dueAtMs: host.now() + intervalMs, intervalMs, cancel };
  }
}
