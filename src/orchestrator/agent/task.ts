import type { InstanceState } from '../../machines/services/instance.ts';
import type { Driver, End, Running, Start, Work } from '../spec/driver.ts';

export type TaskState = 'starting' | 'running' | 'healthy' | 'unhealthy' | 'ended';

/** One run of an instance on this node, from the start request until it exits. */
export class Task implements Start {
  readonly instance: string;
  readonly epoch: number;
  /** Whether the task keeps running after the node's lease expires (`x-fence: keep`). */
  readonly mayOverlap: boolean;
  readonly beganAtMs: number;
  state: TaskState = 'starting';
  isSuccess = false;
  /** Set if the task was stopped by node shutdown or lease expiry, which is not a task failure. */
  isGivenUp = false;
  #isKilled = false;
  message = '';
  readonly #changed: (task: Task) => void;
  #running: Running | undefined;
  /** Aborted when the task is asked to stop, which may happen while it is still starting. */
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
      if (driver === undefined) throw new Error('the driver is no longer available on this server');
      this.adopt(await driver.start(work, this.#unwanted.signal));
    } catch (error) {
      this.#end({ isSuccess: false, message: (error as Error).message });
    }
  }

  /** Tracks a running instance, whether this agent or an earlier one started it. */
  adopt(running: Running): void {
    this.#running = running;
    if (this.#unwanted.signal.aborted) running.kill();
    else this.#become('running');
    running.ended.then(
      end => this.#end(end),
      (error: Error) => this.#end({ isSuccess: false, message: error.message }),
    );
  }

  /** Sends the stop signal at most once, since a second signal could cut the grace period short. */
  stop(): void {
    if (!this.#unwanted.signal.aborted) this.#running?.stop();
    this.#abort();
  }

  /** Kills the instance at most once. The driver is responsible for retrying. */
  kill(): void {
    this.#abort();
    if (this.#running === undefined || this.#isKilled) return;
    this.#isKilled = true;
    this.#running.kill();
  }

  /** Ends the task and marks it as given up, so that another node may run the instance. */
  giveUp(how: 'stop' | 'kill'): void {
    this.isGivenUp ||= this.isAlive;
    this[how]();
  }

  #abort(): void {
    this.#unwanted.abort(new Error('instance stopped before starting'));
  }

  /** Runs the health check and updates the task's state. */
  async check(): Promise<void> {
    if (this.#running === undefined) return;
    const problem = await this.#running.check().catch((error: Error) => error.message);
    // A task that is stopping is expected to fail its health check.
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

/** Returns true if the replicated state already reflects the task's state, so no report is due. */
export const isKnownAs = (state: TaskState, known: InstanceState): boolean =>
  state === 'starting' ||
  state === known ||
  (state === 'running' && known !== 'starting') ||
  // The health of a terminating instance is irrelevant; only its exit is reported.
  (state !== 'ended' && ending.includes(known));
