import { system, type Timer } from '../../../common/platform/system.ts';
import { timerMaxMs } from '../../../common/types.ts';
import { racingWaitsMax } from '../../../machines/jobs/steps/step.ts';
import type { HandlerScope } from './handler-scope.ts';
import { otherWorkGraceMs, type TurnQueue } from './turn-queue.ts';

/** A handler that holds a lock keeps its worker for a wait of up to this length. */
export const lockedWaitMaxMs = 60_000;

export type Wait = { readonly key: string; isAwaited: boolean };
type PauseRules = {
  /** Infinite if the wait has no deadline. */
  readonly dueInMs: number;
  /** Set for a sleep or a receive, which can end early: the longest time between two reports. */
  readonly pollMs?: number;
  readonly keepsWorker?: boolean;
};
type Pause = PauseRules & { readonly ms: number; readonly timer: Timer; resume(): void };

/**
 * Decides when one run of a handler can only wait. A suspended run is abandoned with its promises
 * pending, so no `catch` or `finally` sees it.
 */
export class StepScheduler {
  /** Resolves with the keys of the waiting steps once the handler cannot go on. */
  readonly blocked: Promise<string[]>;
  /** Whether the run is over, so that further calls get no outcome. */
  isStopped = false;
  isSuspended = false;
  /** Whether no further function of a step may start. */
  isClosing = false;
  readonly #turns: TurnQueue;
  readonly #scope: HandlerScope;
  #onBlocked: (keys: string[]) => void = () => undefined;
  #onIdle: (() => void) | undefined;
  /** The number of calls that are neither waiting nor finished. */
  #activeCount = 0;
  readonly #pauses = new Map<Wait, Pause>();
  #hasAbandonedCall = false;
  #lastAwaitedTurn = -1;
  #graceTimer: Timer | undefined;
  #isCheckScheduled = false;

  constructor(turns: TurnQueue, scope: HandlerScope) {
    this.#turns = turns;
    this.#scope = scope;
    this.blocked = new Promise(resolve => {
      this.#onBlocked = resolve;
    });
  }

  /** Keeps the job from being suspended while the call runs. */
  async track<Value>(call: () => Promise<Value>): Promise<Value> {
    this.#changeActiveCount(1);
    try {
      return await call();
    } finally {
      this.#changeActiveCount(-1);
    }
  }

  /** Within `track`: pauses the call. The job may be suspended meanwhile. */
  pause(wait: Wait, rules: PauseRules): Promise<void> {
    if (this.isStopped) return this.abandon();
    const ms = Math.min(rules.dueInMs, rules.pollMs ?? timerMaxMs, timerMaxMs);
    if (ms === 0) return Promise.resolve();
    return new Promise(resolve => {
      const resume = (): void => {
        system.clearTimeout(timer);
        this.#pauses.delete(wait);
        this.#changeActiveCount(1);
        resolve();
      };
      const timer = system.setTimeout(resume, ms);
      this.#pauses.set(wait, { ms, timer, resume, ...rules });
      this.#changeActiveCount(-1);
    });
  }

  /** Makes the waits that are most likely to have ended report now. */
  pollWaits(): void {
    const polled = [...this.#pauses.values()].filter(({ pollMs }) => pollMs !== undefined);
    for (const { resume } of polled.sort((a, b) => a.ms - b.ms).slice(0, racingWaitsMax)) resume();
  }

  /** From now on, no wait keeps the worker, which is closing. */
  close(): void {
    this.isClosing = true;
    this.#changeActiveCount(0);
  }

  /** Within `track`: ends the call without an outcome. */
  abandon(): Promise<never> {
    this.#hasAbandonedCall = true;
    this.#changeActiveCount(-1);
    return new Promise(() => undefined);
  }

  markAwaited(wait: Wait): void {
    wait.isAwaited = true;
    this.#lastAwaitedTurn = this.#turns.outcomeCount;
    this.#changeActiveCount(0);
  }

  /** Ends all waits without an outcome. */
  stop(): void {
    this.isStopped = true;
    this.#turns.expect([]);
    this.#hasAbandonedCall ||= this.#pauses.size > 0;
    for (const { timer } of this.#pauses.values()) system.clearTimeout(timer);
    this.#pauses.clear();
    this.#changeActiveCount(0);
  }

  /** Stops, and resolves once the calls that have started have been recorded. */
  finish(): Promise<void> {
    return new Promise(resolve => {
      this.#onIdle = () => {
        if (this.#hasAbandonedCall) this.#scope.abandon();
        resolve();
      };
      this.stop();
    });
  }

  #changeActiveCount(change: number): void {
    this.#activeCount += change;
    system.clearTimeout(this.#graceTimer);
    if (this.#activeCount > 0) return;
    this.#onIdle?.();
    if (this.#isCheckScheduled || !(this.#pauses.size > 0 || this.#hasAbandonedCall)) return;
    this.#isCheckScheduled = true;
    // The handler first gets to react to the last outcome.
    system.setImmediate(async () => {
      while (this.#turns.isDraining) await this.#turns.drained;
      this.#isCheckScheduled = false;
      this.#checkBlocked(false);
    });
  }

  #checkBlocked(hadGrace: boolean): void {
    if (this.#activeCount > 0) return;
    const mustRelease = this.isClosing && this.#scope.heldLock !== undefined && this.#canSuspend();
    if (this.#hasAbandonedCall || mustRelease) this.#onBlocked([]);
    else if (!this.#canSuspend()) return;
    // A handler that has got an outcome since it last awaited a wait may be past it, as after a race.
    else if (
      this.#scope.requestCount === 0 &&
      (hadGrace || this.#lastAwaitedTurn === this.#turns.outcomeCount)
    )
      this.#suspend();
    else this.#graceTimer = system.setTimeout(() => this.#checkBlocked(true), otherWorkGraceMs);
  }

  #canSuspend(): boolean {
    const awaited = [...this.#pauses].flatMap(([{ isAwaited }, pause]) => (isAwaited ? pause : []));
    if (this.isClosing) return awaited.length > 0;
    const keptMaxMs = this.#scope.heldLock === undefined ? 0 : lockedWaitMaxMs;
    return (
      awaited.length > 0 &&
      awaited.every(({ keepsWorker, dueInMs }) => !keepsWorker && dueInMs > keptMaxMs)
    );
  }

  #suspend(): void {
    this.isSuspended = true;
    this.#onBlocked([...this.#pauses.keys()].map(({ key }) => key));
    this.stop();
  }
}
