import type { Steps } from '../steps.ts';
import { realTimers } from './real-timers.ts';

/** The time for which all computations together may run in one turn of the event loop. */
const sliceMs = 5;
/** Inputs whose sizes differ by about this factor wait in separate lines. */
const sizeClassFactor = 8;

/** Selects the line in which work waits: the size of its input in bytes, or the name of its kind. */
export type Line = number | string;

/** Does one step of a computation. Returns true after the last. */
type Task = () => boolean;

export type SliceEnvironment = {
  readonly nowMs: () => number;
  readonly atNextTurn: (run: () => void) => void;
  /** Calls `run` in this turn, after the callbacks of the promises that have just been settled. */
  readonly afterCallbacks: (run: () => void) => void;
};

const toLineKey = (line: Line): Line =>
  typeof line === 'string' ? line : Math.floor(Math.log(line) / Math.log(sizeClassFactor));

/**
 * Runs long computations for clients, such as parsing, validation and encoding, in short slices. The
 * work in one line runs in order, which bounds the memory of unfinished work and lets some of it
 * finish under overload. Lines take turns, so a small input passes a huge one.
 */
export class SliceQueue {
  readonly #environment: SliceEnvironment;
  /** The line whose turn is next comes first. */
  readonly #lines = new Map<Line, Task[]>();
  /** Undefined until the first work of a turn. */
  #endsAtMs: number | undefined;
  #isInStep = false;
  /** What the caller of a finished task does next belongs to the slice too. */
  #awaitsCallbacks = false;

  constructor(environment: SliceEnvironment) {
    this.#environment = environment;
  }

  get isBusy(): boolean {
    return this.#lines.size > 0;
  }

  /** Starts at once if there is time. */
  run<Result>(line: Line, steps: Steps<Result>): Promise<Result> {
    return new Promise((resolve, reject) => {
      const task = (): boolean => {
        try {
          const next = steps.next();
          if (!next.done) return false;
          resolve(next.value);
        } catch (error) {
          reject(error);
        }
        return true;
      };
      const key = toLineKey(line);
      while (!this.#lines.has(key) && this.#mayStep()) if (this.#step(task)) return;
      this.#add(key, task);
    });
  }

  /** Await this before work that cannot be divided. It may last until the caller next waits for I/O. */
  waitForTurn(line: Line): Promise<void> {
    return new Promise(resolve => {
      this.#add(toLineKey(line), () => {
        resolve();
        return true;
      });
      this.#runSlice();
    });
  }

  #add(key: Line, task: Task): void {
    const tasks = this.#lines.get(key);
    if (tasks === undefined) this.#lines.set(key, [task]);
    else tasks.push(task);
  }

  #mayStep(): boolean {
    const { nowMs, atNextTurn } = this.#environment;
    if (this.#endsAtMs !== undefined) return !this.#isInStep && nowMs() < this.#endsAtMs;
    this.#endsAtMs = nowMs() + sliceMs;
    atNextTurn(() => {
      this.#endsAtMs = undefined;
      this.#runSlice();
    });
    return true;
  }

  #step(task: Task): boolean {
    this.#isInStep = true;
    const isDone = task();
    this.#isInStep = false;
    return isDone;
  }

  #runSlice(): void {
    for (const [key, tasks] of this.#lines) {
      if (this.#awaitsCallbacks || !this.#mayStep()) return;
      const isDone = this.#step(tasks[0] as Task);
      if (isDone) tasks.shift();
      // The iteration visits a line that is inserted again, after the others.
      this.#lines.delete(key);
      if (tasks.length > 0) this.#lines.set(key, tasks);
      if (isDone) this.#continueAfterCallbacks();
    }
  }

  #continueAfterCallbacks(): void {
    this.#awaitsCallbacks = true;
    this.#environment.afterCallbacks(() => {
      this.#awaitsCallbacks = false;
      this.#runSlice();
    });
  }
}

const { nextTick } = process;

/** All ports of a process share one queue, because they share its event loop. */
export const processSlices = new SliceQueue({
  nowMs: () => performance.now(),
  atNextTurn: run => realTimers.setImmediate(run),
  // A tick that a promise callback schedules runs once no promise callback is left.
  afterCallbacks: run => void Promise.resolve().then(() => nextTick(run)),
});
