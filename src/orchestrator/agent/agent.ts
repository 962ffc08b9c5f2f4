/*
 * The orchestrator parses deployments, and runs a node's instances, ports, volumes and logs. The
 * entry point is `Agent`, which `cli/run/start-agent.ts` assembles.
 */

import { decodeUtf8 } from '../../common/codec/byte-string.ts';
import type { InstanceState } from '../../machines/services/instance.ts';
import type { Driver } from '../spec/driver.ts';
import type { AgentState, AgentStateStore } from './agent-state.ts';
import type { AgentBackend, Assignment } from './backend.ts';
import { isReported, Task } from './task.ts';

export type AgentOptions = AgentStateStore & {
  readonly backend: AgentBackend;
  /** Drivers by name. */
  readonly drivers: ReadonlyMap<string, Driver>;
  /** Lets every instance outlive the lease (`workloads.fence`). */
  readonly keepsAll?: boolean;
  /** Returns monotonic time in milliseconds. */
  readonly now: () => number;
  /** Starts a one-shot timer and returns a function that cancels it. */
  readonly after: (delayMs: number, run: () => void) => () => void;
};

type Wait = (ms: number) => Promise<unknown>;

const pollIntervalMs = 500;
/** How long a newly started instance takes to show up in the measured CPU and memory load. */
const loadVisibleAfterMs = 2000;
/**
 * Time limit for each phase of agent shutdown (stop, then kill), even if a service has a longer
 * stop grace period.
 */
const shutdownPhaseMaxMs = 15_000;
const closePollMs = 50;
const registerTimeoutMs = 5000;
const releaseTimeoutMs = 5000;
const finalReportTimeoutMs = 1000;
/**
 * The minimum remaining node lease needed to start an instance. With less, the instance might come
 * up after the lease has expired.
 */
const startLeaseMinMs = 500;
const stoppingStates: readonly InstanceState[] = ['stopping', 'overdue'];

/**
 * Continuously reconciles the instances running on a node with the replicated desired state: starts
 * missing instances and stops unassigned ones, regardless of what happened earlier.
 *
 * If the agent cannot renew its lease with the local server, it kills its instances when the lease
 * expires, because the cluster may then place them elsewhere. It spares those that their assignment
 * exempts. The assignments and the lease are read atomically; see `NodeLease`.
 */
export class Agent {
  readonly #options: AgentOptions;
  readonly #tasks = new Map<string, Task>();
  /**
   * Drivers that have not yet listed their running instances. Until a driver has done so, the agent
   * cannot conclude that one of its instances is gone.
   */
  readonly #pendingDrivers: Set<Driver>;
  /** Identifies the instance state reports that are being sent, to avoid sending duplicates. */
  readonly #reportsInFlight = new Set<string>();
  /**
   * The epoch (placement sequence number) at which this agent registered. Instances placed up to
   * then are never started: the previous agent may have run them, and its exit report may still be
   * in flight.
   */
  #registeredEpoch = Number.POSITIVE_INFINITY;
  /** Counts the attempts to register. Only the result of the last one is used. */
  #registrationCount = 0;
  #assignments: readonly Assignment[] = [];
  #state: AgentState;
  readonly #hasRebooted: boolean;
  #isPolling = false;
  #isClosing = false;
  /** Whether closing leaves the instances running that outlive the lease. */
  #sparesOnClose = false;
  #isStopped = false;
  #timerCancellers: (() => void)[] = [];

  constructor(options: AgentOptions) {
    this.#options = options;
    const { boot, savedState, now } = options;
    // Discard a lease saved before a reboot. The monotonic clock restarts at boot, so an expiry
    // saved at ten days of uptime would lie ten days in the future.
    const isSameBoot = savedState?.boot === boot;
    this.#state = isSameBoot ? savedState : { boot, leaseEndsAtMs: now(), overlapping: [] };
    this.#hasRebooted = savedState !== undefined && !isSameBoot;
    this.#pendingDrivers = new Set(options.drivers.values());
  }

  /**
   * The epoch (placement sequence number) of the newest instance that has run long enough to show
   * up in the machine's measured load.
   */
  get shownEpoch(): number {
    const cutoffMs = this.#options.now() - loadVisibleAfterMs;
    const tasksInMeasuredLoad = [...this.#tasks.values()].filter(
      ({ beganAtMs }) => beganAtMs <= cutoffMs,
    );
    return Math.max(0, ...tasksInMeasuredLoad.map(({ epoch }) => epoch));
  }

  /** IDs of the instances that are starting or running. */
  get instances(): string[] {
    return [...this.#tasks.values()].filter(({ isAlive }) => isAlive).map(task => task.instance);
  }

  /** The addresses on which this node's instances listen. */
  get addresses(): string[] {
    return [...this.#tasks.values()].flatMap(task =>
      task.addresses.map(endpoint => endpoint.address),
    );
  }

  /** True once the lease has expired. Nothing may be started until it is renewed. */
  get isLeaseExpired(): boolean {
    return this.#options.now() >= this.#state.leaseEndsAtMs;
  }

  async start(): Promise<void> {
    this.#watchLease();
    // Query the drivers concurrently: the lease keeps running down while a slow driver responds.
    for (const driver of this.#pendingDrivers) this.#adoptFrom(driver).catch(() => undefined);
    this.#register();
    await this.#pollLoop();
  }

  async #adoptFrom(driver: Driver): Promise<void> {
    try {
      for (const runningInstance of await driver.listRunning()) {
        const key = taskKey(runningInstance.instance, runningInstance.epoch);
        const task = this.#addTask(runningInstance, this.#state.overlapping.includes(key));
        task.deployment = this.#state.deployments?.[key];
        // The engine still lists the containers that a reboot has ended. They have not failed.
        task.isGivenUp = this.#hasRebooted;
        task.adopt(runningInstance);
        if (this.#isClosing && !this.#isSpared(task)) task.giveUp('stop');
      }
      this.#pendingDrivers.delete(driver);
      this.#killIfLeaseExpired();
    } catch {
      this.#scheduleTimer(pollIntervalMs, () => this.#adoptFrom(driver).catch(() => undefined));
    }
  }

  #register(): void {
    this.#registrationCount += 1;
    const attempt = this.#registrationCount;
    const isLast = (): boolean => attempt === this.#registrationCount;
    this.#options.backend.register().then(
      epoch => {
        if (isLast()) this.#registeredEpoch = epoch;
      },
      () => this.#scheduleTimer(pollIntervalMs, () => isLast() && this.#register()),
    );
  }

  /** True once every driver has listed its running instances. */
  get hasAdoptedAll(): boolean {
    return this.#pendingDrivers.size === 0;
  }

  #hasListedInstances(name: string | undefined): boolean {
    const driver = name === undefined ? undefined : this.#options.drivers.get(name);
    return driver === undefined ? this.hasAdoptedAll : !this.#pendingDrivers.has(driver);
  }

  get #isRegistered(): boolean {
    return this.#registeredEpoch !== Number.POSITIVE_INFINITY;
  }

  /**
   * Whether new instances may be placed on this node: the agent is registered and not shutting
   * down. An instance placed before registration would never be started.
   */
  get isOpen(): boolean {
    return this.#isRegistered && !this.#isClosing;
  }

  /** True if an instance is running, or might be running under a driver that has not responded. */
  get isBusy(): boolean {
    return !this.hasAdoptedAll || this.instances.length > 0;
  }

  /** True if an instance is serving that would stop with the server. */
  get hasFencedInstances(): boolean {
    return [...this.#tasks.values()].some(task => task.state === 'healthy' && !task.mayOverlap);
  }

  /**
   * True while an instance that the cluster has given up may still run here, and may be using its
   * volumes. With `deployment`, only the instances of that deployment count.
   */
  hasSurplus(deployment?: string): boolean {
    const assignedKeys = new Set(this.#assignments.map(getAssignmentKey));
    return [...this.#tasks].some(([key, task]) => {
      const isRelated = deployment === undefined || (task.deployment ?? deployment) === deployment;
      return task.isAlive && task.mayOverlap && isRelated && !assignedKeys.has(key);
    });
  }

  #isSpared(task: Task): boolean {
    return this.#sparesOnClose && task.mayOverlap && task.isServing;
  }

  /**
   * Stops the instances and notifies the cluster, so they can be placed elsewhere immediately. Those
   * that outlive the lease keep running, unless `stopsAll` is set. Nothing starts until `resume`.
   */
  async standBy(wait: Wait, { stopsAll = false } = {}): Promise<void> {
    this.#isClosing = true;
    this.#sparesOnClose = !stopsAll;
    const listStopping = (): Task[] =>
      [...this.#tasks.values()].filter(task => task.isAlive && !this.#isSpared(task));
    // This query carries the agent's closing status, which stops further placements on this node.
    this.#options.backend.getAssignments().catch(() => undefined);
    for (const task of listStopping()) task.giveUp('stop');
    const waitUntil = (ms: number, isDone: () => boolean) => this.#waitUntil(wait, ms, isDone);
    // Also wait for slow drivers that have not yet listed their instances.
    await waitUntil(shutdownPhaseMaxMs, () => this.hasAdoptedAll && listStopping().length === 0);
    // Kill instances that are still running, or they would run alongside their replacements.
    for (const task of listStopping()) task.kill();
    await waitUntil(shutdownPhaseMaxMs, () => listStopping().length === 0);
    // An agent started only to clean up after its predecessor may not have registered yet.
    await waitUntil(registerTimeoutMs, () => this.#isRegistered);
    let isLeaveSettled = this.isBusy || !this.#isRegistered;
    const leave = async (): Promise<void> => this.#options.backend.leave(this.#registeredEpoch);
    if (!isLeaveSettled) {
      const onSettled = (): void => {
        isLeaveSettled = true;
      };
      leave().then(onSettled, onSettled);
    }
    // Wait only briefly, because the entire cluster may be shutting down.
    await waitUntil(finalReportTimeoutMs, () => isLeaveSettled && this.#reportsInFlight.size === 0);
  }

  /** Continues under a restarted server. It must not be called while `standBy` is in progress. */
  resume(): void {
    this.#isClosing = false;
    this.#sparesOnClose = false;
    // A `leave` with the old epoch may still be in flight. The cluster would take the instances that
    // start under that epoch for stopped, and run them a second time.
    this.#registeredEpoch = Number.POSITIVE_INFINITY;
    this.#register();
  }

  /**
   * Stops the agent and its monitoring, so that another agent can adopt the instances while this
   * process lives on. Returns false if a driver is still at work; the process must then exit.
   */
  async release(wait: Wait): Promise<boolean> {
    this.stop();
    if (!this.hasAdoptedAll) return false;
    for (const task of this.#tasks.values()) task.release();
    const isIdle = (): boolean =>
      [...this.#tasks.values()].every(task => task.state !== 'starting');
    await this.#waitUntil(wait, releaseTimeoutMs, isIdle);
    return isIdle();
  }

  async #waitUntil(wait: Wait, timeoutMs: number, isDone: () => boolean): Promise<void> {
    const deadlineMs = this.#options.now() + timeoutMs;
    while (!isDone() && this.#options.now() < deadlineMs) await wait(closePollMs);
  }

  /** Stops the agent but leaves its instances running for the next agent to adopt. */
  stop(): void {
    this.#isStopped = true;
    for (const cancel of this.#timerCancellers) cancel();
  }

  /** Polls for assignments immediately instead of waiting for the next interval. */
  wake(): void {
    if (!this.#isStopped) this.#poll().catch(() => undefined);
  }

  async #pollLoop(): Promise<void> {
    if (this.#isStopped) return;
    await this.#poll().catch(() => undefined);
    for (const task of this.#tasks.values()) task.check().catch(() => undefined);
    this.#scheduleTimer(pollIntervalMs, () => this.#pollLoop().catch(() => undefined));
  }

  #scheduleTimer(delayMs: number, run: () => void): void {
    const cancel = this.#options.after(delayMs, () => {
      this.#timerCancellers = this.#timerCancellers.filter(other => other !== cancel);
      if (!this.#isStopped) run();
    });
    this.#timerCancellers.push(cancel);
  }

  async #poll(): Promise<void> {
    // Allow one poll at a time, so responses cannot arrive out of order.
    if (this.#isPolling) return;
    this.#isPolling = true;
    const sentAtMs = this.#options.now();
    // Assignments requested before registration may be stale and could stop instances needlessly.
    const isRegistered = this.#isRegistered;
    const response = await this.#options.backend.getAssignments().catch(() => undefined);
    this.#isPolling = false;
    if (response === undefined || this.#isStopped || !isRegistered || !this.#isRegistered) return;
    const deadlineMs = sentAtMs + response.leaseMs;
    if (deadlineMs > this.#state.leaseEndsAtMs) this.#saveState({ leaseEndsAtMs: deadlineMs });
    this.#assignments = response.duties;
    this.#reconcile();
  }

  #saveState(changes: Partial<AgentState>): void {
    this.#state = { ...this.#state, ...changes };
    try {
      this.#options.keepMemory(this.#state);
    } catch {
      // A failed save (a full disk, for example) is safe: the next agent sees an earlier lease
      // expiry, so it kills instances too early but never too late.
    }
  }

  /** Kills the instances when the lease expires. */
  #watchLease(): void {
    const remainingMs = this.#state.leaseEndsAtMs - this.#options.now();
    this.#killIfLeaseExpired();
    this.#scheduleTimer(remainingMs > 0 ? remainingMs : pollIntervalMs, () => this.#watchLease());
  }

  #killIfLeaseExpired(): void {
    if (!this.isLeaseExpired) return;
    for (const task of this.#tasks.values()) if (!task.mayOverlap) task.giveUp('kill');
  }

  #reconcile(): void {
    const assignedTaskKeys = new Set(this.#assignments.map(getAssignmentKey));
    for (const assignment of this.#assignments) this.#reconcileInstance(assignment);
    for (const [key, task] of this.#tasks) {
      if (assignedTaskKeys.has(key)) continue;
      if (task.isAlive) task.stop();
      else this.#tasks.delete(key);
    }
    this.#saveOverlapping();
  }

  #reconcileInstance(assignment: Assignment): void {
    const { id, epoch, state } = assignment.instance;
    const task = this.#tasks.get(taskKey(id, epoch));
    const mayOverlap = this.#options.keepsAll === true || assignment.run?.mayOverlap === true;
    if (task === undefined) {
      const isNewAssignment =
        state === 'starting' && epoch > this.#registeredEpoch && !this.#isClosing;
      if (isNewAssignment && assignment.run !== undefined)
        this.#startInstance(assignment, { ...assignment.run, mayOverlap });
      // The instance is not running here: it exited while no agent was watching, or never started.
      else if (this.#hasListedInstances(assignment.driver))
        this.#reportState(assignment, {
          state: 'ended',
          isSuccess: false,
          // The cluster may have waited for it through a reboot, which is not its own failure.
          isGivenUp: state === 'starting' || mayOverlap,
          addresses: [],
          message: 'not running',
        });
      return;
    }
    task.mayOverlap = mayOverlap;
    task.deployment = assignment.instance.deployment;
    if (stoppingStates.includes(state)) task.stop();
    if (!isReported(task.state, state)) this.#reportState(assignment, task);
  }

  #startInstance(
    { instance, driver: name = '' }: Assignment,
    { content, mayOverlap }: NonNullable<Assignment['run']>,
  ): void {
    const { id, epoch, deployment, unit, replica, version } = instance;
    const driver = this.#options.drivers.get(name);
    const hasLiveTask = [...this.#tasks.values()].some(
      other => other.instance === id && other.isAlive,
    );
    const isDriverPending = driver !== undefined && this.#pendingDrivers.has(driver);
    const remainingMs = this.#state.leaseEndsAtMs - this.#options.now();
    if (hasLiveTask || isDriverPending || remainingMs < startLeaseMinMs) return;
    // The cluster takes a surplus instance for stopped, and may have given its volume to this one.
    if (this.hasSurplus(deployment)) return;
    const task = this.#addTask({ instance: id, epoch }, mayOverlap);
    task.deployment = deployment;
    const instanceSpec = {
      instance: id,
      epoch,
      deployment,
      unit,
      replica,
      version,
      content: decodeUtf8(content),
    };
    task.start(driver, instanceSpec).catch(() => undefined);
  }

  /** Tells the watchdog and the next agent which tasks outlive the lease. */
  #saveOverlapping(): void {
    const { overlapping: savedKeys, deployments: saved } = this.#state;
    // A driver that has not responded yet may still run these.
    const unlistedKeys = this.hasAdoptedAll ? [] : savedKeys.filter(key => !this.#tasks.has(key));
    const deployments = Object.fromEntries([
      ...unlistedKeys.map(key => [key, saved?.[key]] as const),
      ...[...this.#tasks]
        .filter(([, task]) => task.mayOverlap && task.isAlive)
        .map(([key, task]) => [key, task.deployment] as const),
    ]);
    const overlapping = Object.keys(deployments);
    if (overlapping.join() !== savedKeys.join()) this.#saveState({ overlapping, deployments });
  }

  #addTask(
    runId: { readonly instance: string; readonly epoch: number },
    mayOverlap: boolean,
  ): Task {
    const beganAtMs = this.#options.now();
    const task = new Task(runId, { mayOverlap, beganAtMs }, changedTask =>
      this.#onTaskChange(changedTask),
    );
    this.#tasks.set(taskKey(task.instance, task.epoch), task);
    return task;
  }

  /** Reports a state change immediately. The next poll resends the report if it is lost. */
  #onTaskChange(task: Task): void {
    const assignment = this.#assignments.find(
      ({ instance: { id, epoch } }) => id === task.instance && epoch === task.epoch,
    );
    if (assignment !== undefined && !this.#isStopped) this.#reportState(assignment, task);
  }

  #reportState(
    { instance: { id, epoch } }: Assignment,
    {
      state,
      isSuccess,
      isGivenUp,
      addresses,
      message,
    }: Pick<Task, 'state' | 'isSuccess' | 'isGivenUp' | 'addresses' | 'message'>,
  ): void {
    const key = `${taskKey(id, epoch)} ${state}`;
    if (state === 'starting' || this.#reportsInFlight.has(key)) return;
    this.#reportsInFlight.add(key);
    const reportedState = state === 'ended' && isGivenUp ? 'givenUp' : state;
    this.#options.backend
      .report({ instance: id, epoch, is: reportedState, isSuccess, addresses, message })
      .catch(() => undefined)
      .finally(() => this.#reportsInFlight.delete(key));
  }
}

const taskKey = (instance: string, epoch: number): string => `${instance} ${epoch}`;
const getAssignmentKey = ({ instance }: Assignment): string => taskKey(instance.id, instance.epoch);
