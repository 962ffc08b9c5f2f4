/** The time that all watches of a process may use before the event loop turns. */
const sliceMs = 5;

type Task = () => void;

/**
 * Shares one time slice per turn of the event loop among watches. A task runs at once while the
 * slice lasts, so ordinary events get no delay. Further tasks wait, and take turns.
 */
export class WatchScheduler {
  readonly #nowMs: () => number;
  readonly #queue = new Set<Task>();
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
    const mustWait = this.#queue.size > 0 || this.#startedAtMs !== undefined || this.isOver;
    if (mustWait) this.defer(task);
    else this.#measure(task);
  }

  /** Runs the task in a later turn. */
  defer(task: Task): void {
    this.#queue.add(task);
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
    setImmediate(() => this.#runTurn());
  }

  #runTurn(): void {
    this.#isScheduled = false;
    this.#spentMs = 0;
    // A task that defers itself is not run again in this turn.
    let count = this.#queue.size;
    try {
      for (const task of this.#queue) {
        if (count === 0 || this.isOver) break;
        count -= 1;
        this.#queue.delete(task);
        this.#measure(task);
      }
    } finally {
      if (this.#queue.size > 0) this.#scheduleTurn();
    }
  }

  #measure(task: Task): void {
    const startedAtMs = this.#nowMs();
    this.#startedAtMs = startedAtMs;
    try {
      task();
    } finally {
      this.#startedAtMs = undefined;
      this.#spentMs += this.#nowMs() - startedAtMs;
      if (this.isOver) this.#scheduleTurn();
    }
  }
}

/** The scheduler of all watches in this process. */
export const watchScheduler = new WatchScheduler();
