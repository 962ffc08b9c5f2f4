import type { InstanceState } from '../../machines/services/instance.ts';
import type { Driver, End, Running, Start, Work } from '../spec/driver.ts';

/** What can be told of a task. */
export type TaskState = 'starting' | 'running' | 'healthy' | 'unhealthy' | 'ended';

/** One start of an instance here, from the wish to its end. */
export class Task implements Start {
  readonly instance: string;
  readonly epoch: number;
  /** It runs on where nobody is heard. */
  readonly mayOverlap: boolean;
  readonly beganAtMs: number;
  state: TaskState = 'starting';
  isSuccess = false;
  /** It was ended because its node goes, or was not heard: no fault of its own. */
  isGivenUp = false;
  #isKilled = false;
  message = '';
  readonly #changed: (task: Task) => void;
  #running: Running | undefined;
  /** It was told to end, maybe before it ran. */
  readonly #unwanted = new AbortController();

  constructor(
    { instance, epoch }: Start,
    { mayOverlap, beganAtMs }: Pick<Task, 'mayOverlap' | 'beganAtMs'>,
    changed: (task: Task) => void,
  ) {
    this.instance = instance;
    this.epoch = epoch;
    this.beganAtMs = beganAtMs;
    this.mayOverlap = mayOverlap;
    this.#changed = changed;
  }

  get addresses(): Running['addresses'] {
    return this.#running?.addresses ?? [];
  }

  get isAlive(): boolean {
    return this.state !== 'ended';
  }

  async start(driver: Driver | undefined, work: Work): Promise<void> {
    try {
      if (driver === undefined) throw new Error('this server has no driver for it any more');
      this.adopt(await driver.start(work, this.#unwanted.signal));
    } catch (error) {
      this.#end({ isSuccess: false, message: (error as Error).message });
    }
  }

  /** It runs, whoever has started it. */
  adopt(running: Running): void {
    this.#running = running;
    if (this.#unwanted.signal.aborted) running.kill();
    else this.#become('running');
    running.ended.then(
      end => this.#end(end),
      (error: Error) => this.#end({ isSuccess: false, message: error.message }),
    );
  }

  /** Once: a second signal would cut its time of grace short. */
  stop(): void {
    if (!this.#unwanted.signal.aborted) this.#running?.stop();
    this.#abort();
  }

  /** Once it runs, once: drivers see to the rest. */
  kill(): void {
    this.#abort();
    if (this.#running === undefined || this.#isKilled) return;
    this.#isKilled = true;
    this.#running.kill();
  }

  /** It is to end, here: others may begin it then. */
  giveUp(how: 'stop' | 'kill'): void {
    this.isGivenUp ||= this.isAlive;
    this[how]();
  }

  #abort(): void {
    this.#unwanted.abort(new Error('it was told to end before it ran'));
  }

  /** Looks whether it is well. */
  async check(): Promise<void> {
    if (this.#running === undefined) return;
    const problem = await this.#running.check().catch((error: Error) => error.message);
    // Once it is told to end, it need not answer any more.
    if (problem === undefined || !this.isAlive || this.#unwanted.signal.aborted) return;
    this.message = problem;
    this.#become(problem === '' ? 'healthy' : 'unhealthy');
  }

  #end({ isSuccess, message }: End): void {
    this.isSuccess = isSuccess;
    this.message = message;
    this.#become('ended');
  }

  #become(state: TaskState): void {
    if (this.state === state || this.state === 'ended') return;
    this.state = state;
    this.#changed(this);
  }
}

const ending: readonly InstanceState[] = ['draining', 'stopping', 'overdue'];

/** Whether the log knows as much of the task as there is to tell. */
export const isKnownAs = (state: TaskState, known: InstanceState): boolean =>
  state === 'starting' ||
  state === known ||
  (state === 'running' && known !== 'starting') ||
  // How it is until then is nobody's business any more.
  (state !== 'ended' && ending.includes(known));
