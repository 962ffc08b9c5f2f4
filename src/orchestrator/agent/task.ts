import type { InstanceState } from '../../machines/services/instance.ts';
import type { Driver, ExitResult, InstanceSpec, RunId, RunningInstance } from '../spec/driver.ts';

export type TaskState = 'starting' | 'running' | 'healthy' | 'unhealthy' | 'ended';

/** One run of an instance on this node, from the start request until it exits. */
export class Task implements RunId {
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
  readonly #onChange: (task: Task) => void;
  #running: RunningInstance | undefined;
  /** Aborted when the task is asked to stop, which may happen while it is still starting. */
  readonly #abortController = new AbortController();

  constructor(
    { instance, epoch }: RunId,
    { mayOverlap, beganAtMs }: Pick<Task, 'mayOverlap' | 'beganAtMs'>,
    onChange: (task: Task) => void,
  ) {
    this.instance = instance;
    this.epoch = epoch;
    this.beganAtMs = beganAtMs;
    this.mayOverlap = mayOverlap;
    this.#onChange = onChange;
  }

  get addresses(): RunningInstance['addresses'] {
    return this.#running?.addresses ?? [];
  }

  get isAlive(): boolean {
    return this.state !== 'ended';
  }

  async start(driver: Driver | undefined, work: InstanceSpec): Promise<void> {
    try {
      if (driver === undefined) throw new Error('the driver is no longer available on this server');
      this.adopt(await driver.start(work, this.#abortController.signal));
    } catch (error) {
      this.#end({ isSuccess: false, message: (error as Error).message });
    }
  }

  /** Tracks a running instance, whether this agent or an earlier one started it. */
  adopt(running: RunningInstance): void {
    this.#running = running;
    if (this.#abortController.signal.aborted) running.kill();
    else this.#setState('running');
    running.ended.then(
      end => this.#end(end),
      (error: Error) => this.#end({ isSuccess: false, message: error.message }),
    );
  }

  /** Sends the stop signal at most once, since a second signal could cut the grace period short. */
  stop(): void {
    if (!this.#abortController.signal.aborted) this.#running?.stop();
    this.#abort();
  }

  /** Kills the instance at most once. The driver is responsible for retrying. */
  kill(): void {
    this.#abort();
    if (this.#running === undefined || this.#isKilled) return;
    this.#isKilled = true;
    this.#running.kill();
  }

  /** Stops or kills the task without counting it as failed, so that another node can run it. */
  giveUp(method: 'stop' | 'kill'): void {
    this.isGivenUp ||= this.isAlive;
    this[method]();
  }

  #abort(): void {
    this.#abortController.abort(new Error('instance stopped before starting'));
  }

  /** Runs the health check and updates the task's state. */
  async check(): Promise<void> {
    if (this.#running === undefined) return;
    const problem = await this.#running.check().catch((error: Error) => error.message);
    // A task that is stopping is expected to fail its health check.
    if (problem === undefined || !this.isAlive || this.#abortController.signal.aborted) return;
    this.message = problem;
    this.#setState(problem === '' ? 'healthy' : 'unhealthy');
  }

  #end({ isSuccess, message }: ExitResult): void {
    this.isSuccess = isSuccess;
    this.message = message;
    this.#setState('ended');
  }

  #setState(state: TaskState): void {
    if (this.state === state || this.state === 'ended') return;
    this.state = state;
    this.#onChange(this);
  }
}

const terminatingStates: readonly InstanceState[] = ['draining', 'stopping', 'overdue'];

/** Returns true if the replicated state already reflects the task's state, so no report is due. */
export const isReported = (state: TaskState, replicated: InstanceState): boolean =>
  state === 'starting' ||
  state === replicated ||
  (state === 'running' && replicated !== 'starting') ||
  // The health of a terminating instance is irrelevant; only its exit is reported.
  (state !== 'ended' && terminatingStates.includes(replicated));
