import type { Steps } from '../steps.ts';

/** The time for which all computations together may run in one turn of the event loop. */
const sliceMs = 5;
/** Inputs whose sizes differ by about this factor wait in separate lines. */
const sizeClassFactor = 8;

/** Does one step of a computation. Returns true after the last. */
type Task = () => boolean;

export type SliceEnvironment = {
  readonly nowMs: () => number;
  readonly atNextTurn: (run: () => void) => void;
};

/**
 * Runs long computations on clients' input, such as parsing and validation, in short slices. Inputs
 * of similar size run one after another, which bounds the memory of unfinished work. Sizes take
 * turns, so a small input passes a huge one.
 */
export class SliceQueue {
  readonly #environment: SliceEnvironment;
  /** The tasks of each size class. The class whose turn is next comes first. */
  readonly #lines = new Map<number, Task[]>();
  #spentMs = 0;
  #isTurnScheduled = false;

  constructor(environment: SliceEnvironment) {
    this.#environment = environment;
  }

  get isBusy(): boolean {
    return this.#lines.size > 0;
  }

  /** Calls `onWait` before it returns if the steps could not finish in the current slice. */
  run<Result>(sizeBytes: number, steps: Steps<Result>, onWait?: () => void): Promise<Result> {
    let isDone = false;
    const result = new Promise<Result>((resolve, reject) => {
      const step = (): boolean => {
        try {
          const next = steps.next();
          if (!next.done) return false;
          resolve(next.value);
        } catch (error) {
          reject(error);
        }
        isDone = true;
        return true;
      };
      const sizeClass = Math.floor(Math.log(sizeBytes) / Math.log(sizeClassFactor));
      const line = this.#lines.get(sizeClass) ?? [];
      this.#lines.set(sizeClass, line);
      line.push(step);
    });
    this.#runSlice();
    if (!isDone) onWait?.();
    return result;
  }

  #runSlice(): void {
    const { nowMs, atNextTurn } = this.#environment;
    for (const [sizeClass, line] of this.#lines) {
      if (this.#spentMs >= sliceMs) break;
      const startedAtMs = nowMs();
      if (line[0]?.()) line.shift();
      this.#spentMs += nowMs() - startedAtMs;
      // The iteration visits a class that is inserted again, after the others.
      this.#lines.delete(sizeClass);
      if (line.length > 0) this.#lines.set(sizeClass, line);
    }
    if (this.#isTurnScheduled) return;
    this.#isTurnScheduled = true;
    atNextTurn(() => {
      this.#isTurnScheduled = false;
      this.#spentMs = 0;
      if (this.isBusy) this.#runSlice();
    });
  }
}

/** All ports of a process share one queue, because they share its event loop. */
export const processSlices = new SliceQueue({
  nowMs: () => performance.now(),
  atNextTurn: run => setImmediate(run),
});
