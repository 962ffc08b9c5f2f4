import { system } from '../platform/system.ts';
import type { Steps } from '../steps.ts';
import { budgetsMs } from './budgets.ts';
import { FairQueue } from './fair-queue.ts';

/** Selects the queue in which work waits: the size of its input in bytes, or the name of its kind. */
type QueueName = number | string;

/** Does a piece of work. `settled` ends it like `done`, and promise callbacks follow. */
type Work = () => 'unfinished' | 'done' | 'settled';

type Environment = {
  readonly nowMs: () => number;
  readonly atNextIteration: (run: () => void) => void;
  /** Calls `run` in this iteration, after the callbacks of the promises that have just settled. */
  readonly afterCallbacks: (run: () => void) => void;
};

/** Sizes that differ by a factor of about 8 get separate queues. */
export const toQueueKey = (name: QueueName): string =>
  typeof name === 'string' ? name : String(Math.floor(Math.log2(name) / 3));

/**
 * Runs long work within one time budget per iteration of the event loop. Queues get equal time, so a
 * small input passes a huge one. The work in one queue runs in order, which bounds the memory of
 * unfinished work and lets some of it finish under overload.
 */
export class Scheduler {
  readonly #environment: Environment;
  readonly #waiting = new FairQueue(() => new Set<Work>());
  readonly #waitingTasks = new Set<() => void>();
  /** The tasks whose last run was short and left no work, such as watches that are up to date. */
  readonly #quickTasks = new WeakSet<() => void>();
  /** Undefined until the first work of an iteration. */
  #endsAtMs: number | undefined;
  #isScheduled = false;
  #isWorking = false;
  /** The code that awaited finished work counts towards its queue and the budget too. */
  #awaitsCallbacks = false;

  constructor(environment: Environment) {
    this.#environment = environment;
  }

  get isBusy(): boolean {
    return this.#waiting.queues.size > 0;
  }

  /** Whether the running task should stop, and `defer` the rest of its work. */
  get isOver(): boolean {
    return this.#endsAtMs !== undefined && this.#environment.nowMs() >= this.#endsAtMs;
  }

  /** Runs a computation, starting at once if there is time. */
  run<Result>(queue: QueueName, steps: Steps<Result>): Promise<Result> {
    return new Promise((resolve, reject) =>
      this.#start(toQueueKey(queue), () => {
        try {
          const next = steps.next();
          if (!next.done) return 'unfinished';
          resolve(next.value);
        } catch (error) {
          reject(error);
        }
        return 'settled';
      }),
    );
  }

  /** Await this before work that cannot be divided. It may last until the caller next waits for I/O. */
  admit(queue: QueueName): Promise<void> {
    return new Promise(resolve => {
      const wasBusy = this.isBusy;
      this.#add(toQueueKey(queue), () => {
        resolve();
        return 'settled';
      });
      if (!wasBusy) this.#serve();
    });
  }

  /**
   * Runs a recurring task, at once if there is time. A waiting task is not added again. Without a
   * `queue`, tasks that were quick last time share one, and the others share another.
   */
  wake(task: () => void, queue?: string): void {
    if (!this.#waitingTasks.has(task)) this.#start(...this.#toWork(task, queue));
  }

  /** Like `wake`, but never runs the task during the call. */
  defer(task: () => void): void {
    if (!this.#waitingTasks.has(task)) this.#add(...this.#toWork(task));
  }

  #toWork(task: () => void, queue?: string): [key: string, work: Work] {
    const { nowMs } = this.#environment;
    const work: Work = () => {
      // Work that has thrown is still in its queue.
      if (!this.#waitingTasks.delete(task)) return 'done';
      const slowAtMs = nowMs() + budgetsMs.shared / 2;
      task();
      if (nowMs() < slowAtMs && !this.#waitingTasks.has(task)) this.#quickTasks.add(task);
      return 'done';
    };
    this.#waitingTasks.add(task);
    return [queue ?? (this.#quickTasks.delete(task) ? 'quick tasks' : 'slow tasks'), work];
  }

  #start(key: string, work: Work): void {
    while (!this.#waiting.queues.has(key) && this.#mayWork())
      if (this.#perform(work) !== 'unfinished') return;
    this.#add(key, work);
  }

  #add(key: string, work: Work): void {
    this.#waiting.open(key).add(work);
    this.#scheduleIteration();
  }

  #scheduleIteration(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    this.#environment.atNextIteration(() => {
      this.#isScheduled = false;
      this.#endsAtMs = undefined;
      this.#serve();
    });
  }

  #mayWork(): boolean {
    if (this.#endsAtMs !== undefined) return !this.#isWorking && !this.isOver;
    this.#endsAtMs = this.#environment.nowMs() + budgetsMs.shared;
    this.#scheduleIteration();
    return true;
  }

  #perform(work: Work): ReturnType<Work> {
    this.#isWorking = true;
    try {
      return work();
    } finally {
      this.#isWorking = false;
    }
  }

  #serve(): void {
    const { nowMs, afterCallbacks } = this.#environment;
    while (!this.#awaitsCallbacks && this.isBusy && this.#mayWork()) {
      const queue = this.#waiting.first as Set<Work>;
      const work = queue.values().next().value as Work;
      const startedAtMs = nowMs();
      const outcome = this.#perform(work);
      if (outcome !== 'unfinished') queue.delete(work);
      this.#awaitsCallbacks = outcome === 'settled';
      if (!this.#awaitsCallbacks) this.#waiting.charge(nowMs() - startedAtMs);
      else
        afterCallbacks(() => {
          this.#awaitsCallbacks = false;
          this.#waiting.charge(nowMs() - startedAtMs);
          this.#serve();
        });
    }
  }
}

/** All servers, ports and clients of a process share one scheduler, as they share its event loop. */
export const scheduler = new Scheduler({
  nowMs: () => system.now(),
  atNextIteration: run => system.setImmediate(run),
  // A tick that a promise callback schedules runs once no promise callback is left.
  afterCallbacks: run => void Promise.resolve().then(() => system.nextTick(run)),
});
