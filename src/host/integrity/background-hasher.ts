import type { ReplicatedState } from '../../machines/runtime/replicated-state.ts';
import type { Hashing } from '../core/environment.ts';
import type { HostContext } from '../core/host-context.ts';
import { hashState, type OwnCheckpoint } from './hash-state.ts';

/** Hashing is never urgent, so it uses at most this much of the scheduler's budget. */
const sliceMs = 2;
/** If a hash takes more than this many times the previous one, the process was probably paused. */
const costGrowthMax = 3;

type Options = Pick<HostContext, 'clock' | 'timers'> &
  Pick<Hashing, 'createHash'> & { readonly onHashed: (checkpoint: OwnCheckpoint) => void };

/** Hashes one state at a time in short slices, and measures how long that takes. */
export class BackgroundHasher {
  /** The time that one hash takes, or 0 until it has been measured twice. */
  costMs = 0;
  /** The time spent hashing since startup. */
  totalMs = 0;
  /** The longest time for which hashing has blocked the event loop. */
  longestSliceMs = 0;
  /** The monotonic time at which the last hash was completed. */
  finishedAtMs = Number.NEGATIVE_INFINITY;
  readonly #options: Options;
  #lastCostMs = 0;
  #runningCostMs = 0;
  #cancelTimer: (() => void) | undefined;

  constructor(options: Options) {
    this.#options = options;
  }

  get isRunning(): boolean {
    return this.#cancelTimer !== undefined;
  }

  /** Captures the state and starts to hash it. Any hash in progress is abandoned. */
  start(state: ReplicatedState): void {
    this.cancel();
    this.#runningCostMs = 0;
    const startedAtMs = this.#options.clock.monotonicNow();
    this.#scheduleSlice(hashState(state, this.#options.createHash));
    this.#countSlice(startedAtMs);
  }

  cancel(): void {
    this.#cancelTimer?.();
    this.#cancelTimer = undefined;
  }

  #scheduleSlice(steps: Generator<void, OwnCheckpoint>): void {
    const { timers } = this.#options;
    const run = () => this.#cancelTimer === cancel && this.#runSlice(steps);
    const cancel = timers.after(0, () => timers.scheduler.wake(run, 'hashes'));
    this.#cancelTimer = cancel;
  }

  #runSlice(steps: Generator<void, OwnCheckpoint>): void {
    const { clock, onHashed } = this.#options;
    const startedAtMs = clock.monotonicNow();
    let step = steps.next();
    while (step.done !== true && clock.monotonicNow() - startedAtMs < sliceMs) step = steps.next();
    this.#countSlice(startedAtMs);
    if (step.done !== true) {
      this.#scheduleSlice(steps);
      return;
    }
    this.#cancelTimer = undefined;
    this.costMs = Math.min(costGrowthMax * this.#lastCostMs, this.#runningCostMs);
    this.#lastCostMs = this.#runningCostMs;
    this.finishedAtMs = clock.monotonicNow();
    onHashed(step.value);
  }

  #countSlice(startedAtMs: number): void {
    const durationMs = this.#options.clock.monotonicNow() - startedAtMs;
    this.#runningCostMs += durationMs;
    this.totalMs += durationMs;
    this.longestSliceMs = Math.max(this.longestSliceMs, durationMs);
  }
}
