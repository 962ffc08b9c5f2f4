import type { HostContext } from '../core/host-context.ts';

type Context = Pick<HostContext, 'host' | 'applyLoop' | 'timers'>;

/** A commit index, and when it was current on the monotonic clock and on the wall clock. */
type Target = { readonly index: number; readonly atMs: number; readonly atWallMs: number };

type Waiter = { readonly sinceMs: number; readonly done: (isCurrent: boolean) => void };

/**
 * Maximum wait for the applied state to catch up. It is shorter than a client's per-attempt
 * timeout, so the client gets a response and can try another server.
 */
const catchUpMaxMs = 700;
const pollIntervalMs = 10;
const waitersMax = 10_000;

/** Tracks the latest time at which the applied state included every committed entry. */
export class StateFreshness {
  readonly #context: Context;
  readonly #isReady: () => boolean;
  readonly #waiters = new Set<Waiter>();
  /**
   * When the state was last known to be up to date. Initially never, because a restarted server may
   * have missed any number of entries.
   */
  #upToDateAtMs = Number.NEGATIVE_INFINITY;
  /**
   * A commit index to catch up to, and the time at which it was current. It stays fixed until it is
   * applied, because under load the newest commit index is always ahead.
   */
  #catchUpTarget: Target | undefined;
  /** `#upToDateAtMs` on the wall clock. */
  #currentAtWallMs = Number.NEGATIVE_INFINITY;
  #isPolling = false;

  /** `whenCurrent` also waits until `isReady` returns true. */
  constructor(context: Context, isReady: () => boolean) {
    this.#context = context;
    this.#isReady = isReady;
  }

  /** Whether the state includes everything that was committed at monotonic time `atMs`. */
  isCurrentAt(atMs: number): boolean {
    if (this.#upToDateAtMs < atMs) this.update();
    return this.#upToDateAtMs >= atMs;
  }

  /**
   * Whether the state was up to date within the last `maxAgeMs`. Both clocks must agree, because
   * the monotonic clock can pause during a system suspend.
   */
  isFresherThan(maxAgeMs: number): boolean {
    const { host } = this.#context;
    const oldestWallMs = host.wallNow() - maxAgeMs;
    if (this.#currentAtWallMs < oldestWallMs) this.update();
    return this.isCurrentAt(host.now() - maxAgeMs) && this.#currentAtWallMs >= oldestWallMs;
  }

  update(): void {
    this.#completeTargetIfApplied();
    this.#catchUpTarget ??= this.#sampleCommitIndex();
    this.#completeTargetIfApplied();
  }

  /**
   * Calls `done` with true once all entries committed before this call are applied, or with false
   * if that does not happen in time.
   */
  whenCurrent(done: (isCurrent: boolean) => void): void {
    const requestedAtMs = this.#context.host.now();
    if (this.#isReady() && this.isCurrentAt(requestedAtMs)) done(true);
    else if (this.#waiters.size >= waitersMax) done(false);
    else {
      this.#waiters.add({ sinceMs: requestedAtMs, done });
      this.#schedulePoll();
    }
  }

  #schedulePoll(): void {
    const { host, timers } = this.#context;
    if (this.#isPolling || this.#waiters.size === 0) return;
    this.#isPolling = true;
    timers.after(pollIntervalMs, () => {
      this.#isPolling = false;
      if (host.isStopped) return;
      for (const waiter of this.#waiters) {
        const isCurrent = this.#isReady() && this.isCurrentAt(waiter.sinceMs);
        if (!isCurrent && host.now() - waiter.sinceMs < catchUpMaxMs) break;
        this.#waiters.delete(waiter);
        waiter.done(isCurrent);
      }
      this.#schedulePoll();
    });
  }

  #completeTargetIfApplied(): void {
    const target = this.#catchUpTarget;
    if (target === undefined || target.index > this.#context.applyLoop.state.appliedIndex) return;
    if (target.atMs > this.#upToDateAtMs) {
      this.#upToDateAtMs = target.atMs;
      this.#currentAtWallMs = target.atWallMs;
    }
    this.#catchUpTarget = undefined;
  }

  #sampleCommitIndex(): Target | undefined {
    const { host } = this.#context;
    const atMs = host.now();
    const atWallMs = host.wallNow();
    const leaseRead = host.checkClock() ? host.view().beginLeaseRead(atMs) : undefined;
    if (leaseRead !== undefined) return { index: leaseRead.index, atMs, atWallMs };
    const { horizon } = host.view();
    if (horizon === undefined) return undefined;
    const { asOf, upTo } = horizon;
    return { index: upTo.index, atMs: asOf, atWallMs: atWallMs - (atMs - asOf) };
  }
}
