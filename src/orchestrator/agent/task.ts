import type { InstanceState } from '../../machines/services/instance.ts';
import type { Driver, ExitResult, InstanceSpec, RunId, RunningInstance } from '../spec/driver.ts';

export type TaskState = 'starting' | 'running' | 'healthy' | 'unhealthy' | 'ended';

/** One run of an instance on this node, from the start request until it exits. */
export class Task implements RunId {
  readonly instance: string;
  readonly epoch: number;
  /** Whether the task keeps running after the node's lease expires. */
  mayOverlap: boolean;
  /** Undefined for an adopted task whose deployment was not saved. */
  deployment: string | undefined;
  readonly beganAtMs: number;
  state: TaskState = 'starting';
  isSuccess = false;
  /** Set if the task was stopped by node shutdown or lease expiry, which is not a task failure. */
  isGivenUp = false;
  #isKilled = false;
  message = '';
  readonly #onChange: (task: Task) => void;
  #runningInstance: RunningInstance | undefined;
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
    return this.#runningInstance?.addresses ?? [];
  }

  get isAlive(): boolean {
    return this.state !== 'ended';
  }

  /** True from a successful start until the task exits or is asked to stop. */
  get isServing(): boolean {
    return this.isAlive && this.state !== 'starting' && !this.#abortController.signal.aborted;
  }

  async start(driver: Driver | undefined, instanceSpec: InstanceSpec): Promise<void> {
    try {
      if (driver === undefined) throw new Error('the driver is no longer available on this server');
      this.adopt(await driver.start(instanceSpec, this.#abortController.signal));
    } catch (error) {
      this.#recordExit({ isSuccess: false, message: (error as Error).message });
    }
  }

  /** Tracks a running instance, whether this agent or an earlier one started it. */
  adopt(runningInstance: RunningInstance): void {
    this.#runningInstance = runningInstance;
    if (this.#abortController.signal.aborted) runningInstance.kill();
    else this.#setState('running');
    runningInstance.ended.then(
      exitResult => this.#recordExit(exitResult),
      (error: Error) => this.#recordExit({ isSuccess: false, message: error.message }),
    );
  }

  /** Sends the stop signal at most once, since a second signal could cut the grace period short. */
  stop(): void {
    if (!this.#abortController.signal.aborted) this.#runningInstance?.stop();
    this.#abort();
  }

  /** Kills the instance at most once. The driver is responsible for retrying. */
  kill(): void {
    this.#abort();
    if (this.#runningInstance === undefined || this.#isKilled) return;
    this.#isKilled = true;
    this.#runningInstance.kill();
  }

  /** Stops or kills the task without counting it as failed, so that another node can run it. */
  giveUp(method: 'stop' | 'kill'): void {
    this.isGivenUp ||= this.isAlive;
    this[method]();
  }

  /** Leaves a started instance to the next agent. One that is still starting is stopped. */
  release(): void {
    if (this.state === 'starting') this.giveUp('kill');
    else this.#runningInstance?.release?.();
  }

  #abort(): void {
    this.#abortController.abort(new Error('instance stopped before starting'));
  }

  /** Runs the health check and updates the task's state. */
  async check(): Promise<void> {
    if (this.#runningInstance === undefined) return;
    const healthProblem = await this.#runningInstance
      .check()
      .catch((error: Error) => error.message);
    // A task that is stopping is expected to fail its health check.
    if (healthProblem === undefined || !this.isAlive || this.#abortController.signal.aborted)
      return;
    this.message = healthProblem;
    this.#setState(healthProblem === '' ? 'healthy' : 'unhealthy');
  }

  #recordExit({ isSuccess, message }: ExitResult): void {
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
export const isReported = (state: TaskState, replicatedState: InstanceState): boolean =>
  state === 'starting' ||
  state === replicatedState ||
  (state === 'running' && replicatedState !== 'starting') ||
  // The health of a terminating instance is irrelevant; only its exit is reported.
  (state !== 'ended' && terminatingStates.includes(replicatedState));
