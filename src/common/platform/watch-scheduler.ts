import { processSlices } from './slice-queue.ts';

/** The time that all watches of a process may use before the event loop turns. */
const sliceMs = 5;

/** A task is quick if its last run took less than this, and left no work for later. */
const quickMaxMs = sliceMs / 2;

type Task = () => void;

/**
 * Shares one time slice per turn of the event loop among watches. A task runs at once while the
 * slice lasts, so ordinary events get no delay. Further tasks wait, and take turns. Quick ones go
 * first in every second turn, so a watch that is up to date passes those that replay the history.
 */
export class WatchScheduler {
  readonly #nowMs: () => number;
  readonly #quickQueue = new Set<Task>();
  readonly #slowQueue = new Set<Task>();
  readonly #quickTasks = new WeakSet<Task>();
  #doQuickTasksGoFirst = false;
  #runningTask: Task | undefined;
  /** The tasks that want to read a large revision. Only the first may. */
  readonly #largeReads = new Set<Task>();
  #spentMs = 0;
  /** When the running task began. */
  #startedAtMs: number | undefined;
  #isScheduled = false;

  constructor(nowMs = () => performance.now()) {
    this.#nowMs = nowMs;
  }

  /** Whether the running task should stop, and `defer` the rest of its work. */
  get isOver(): boolean {
    const runningMs = this.#startedAtMs === undefined ? 0 : this.#nowMs() - this.#startedAtMs;
    return this.#spentMs + runningMs >= sliceMs;
  }

  /** Runs the task now or in a later turn. A task that is already waiting is not added again. */
  run(task: Task): void {
    const mustWait = this.#hasWaitingTasks || this.#startedAtMs !== undefined || this.isOver;
    if (mustWait) this.defer(task);
    else this.#measure(task);
  }

  /** Runs the task in a later turn. */
  defer(task: Task): void {
    if (task === this.#runningTask) this.#quickTasks.delete(task);
    (this.#quickTasks.has(task) ? this.#quickQueue : this.#slowQueue).add(task);
    this.#scheduleTurn();
  }

  /**
   * Returns whether the task may collect a revision over several turns. If not, it is run when it
   * may. Watches that did so side by side would each hold a partial copy of the revision.
   */
  startLargeRead(task: Task): boolean {
    const [first] = this.#largeReads.add(task);
    return first === task;
  }

  endLargeRead(task: Task): void {
    if (!this.#largeReads.has(task)) return;
    const [first, next] = this.#largeReads;
    this.#largeReads.delete(task);
    if (first === task && next !== undefined) this.defer(next);
  }

  #scheduleTurn(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    const run = (): void => this.#runTurn();
    setImmediate(() => {
      // A slow task in the same turn as other long work would add up to a pause.
      if (this.#slowQueue.size === 0 || !processSlices.isBusy) run();
      else void processSlices.waitForTurn('watches').then(run);
    });
  }

  #runTurn(): void {
    this.#isScheduled = false;
    this.#spentMs = 0;
    this.#doQuickTasksGoFirst = !this.#doQuickTasksGoFirst;
    // A task that defers itself is not run again in this turn.
    const turns = [this.#slowQueue, this.#quickQueue].map(queue => ({ queue, count: queue.size }));
    if (this.#doQuickTasksGoFirst) turns.reverse();
    try {
      for (const { queue, count } of turns) this.#runFirst(queue, count);
    } finally {
      if (this.#hasWaitingTasks) this.#scheduleTurn();
    }
  }

  get #hasWaitingTasks(): boolean {
    return this.#quickQueue.size > 0 || this.#slowQueue.size > 0;
  }

  #runFirst(queue: Set<Task>, count: number): void {
    let remaining = count;
    for (const task of queue) {
      if (remaining === 0 || this.isOver) return;
      remaining -= 1;
      queue.delete(task);
      this.#measure(task);
    }
  }

  #measure(task: Task): void {
    const startedAtMs = this.#nowMs();
    this.#startedAtMs = startedAtMs;
    this.#runningTask = task;
    this.#quickTasks.add(task);
    try {
      task();
    } finally {
      this.#startedAtMs = undefined;
      this.#runningTask = undefined;
      const durationMs = this.#nowMs() - startedAtMs;
      if (durationMs >= quickMaxMs) this.#quickTasks.delete(task);
      this.#spentMs += durationMs;
      if (this.isOver) this.#scheduleTurn();
    }
  }
}

/** The scheduler of all watches in this process. */
export const watchScheduler = new WatchScheduler();
