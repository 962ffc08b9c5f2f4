import { textOf } from '../../common/codec/byte-string.ts';
import type { QueryAnswer } from '../../machines/runtime/registry.ts';
import type { InstanceState } from '../../machines/services/instance.ts';
import type { Driver } from '../spec/driver.ts';
import { isKnownAs, Task } from './task.ts';

type Duties = QueryAnswer<'services.duties'>;
type Duty = Duties['duties'][number];

export type Report = {
  readonly instance: string;
  readonly epoch: number;
  readonly is: 'running' | 'healthy' | 'unhealthy' | 'ended' | 'givenUp';
  readonly isSuccess: boolean;
  readonly addresses: Task['addresses'];
  readonly message: string;
};

/** The agent's only interface to the cluster. */
export type AgentDoor = {
  /**
   * Returns the instances assigned to this node, or undefined if the local server does not respond.
   * The result must reflect every earlier read and write through this backend, because a server
   * that has just restarted may have very stale state.
   */
  duties(): Promise<Duties | undefined>;
  /** Registers the agent. Returns an epoch greater than that of every instance placed so far. */
  begin(): Promise<number>;
  /**
   * Reports an instance's state. Settles once the report is committed or the attempt has failed.
   */
  report(report: Report): Promise<void>;
  /** Reports that the agent registered at `epoch` has stopped all instances, so they can move. */
  leave(epoch: number): Promise<void>;
};

/** State that an agent persists for its successor on the same node. */
export type AgentMemory = {
  /** The machine's boot ID. The monotonic clock restarts with each boot. */
  readonly boot: string;
  /** Monotonic time until which services may run. */
  readonly leaseEndsAtMs: number;
  /** Keys of the tasks that may keep running after the lease expires. */
  readonly overlapping: readonly string[];
};

export type AgentOptions = AgentStateStore & {
  readonly door: AgentDoor;
  /** Drivers by name. */
  readonly drivers: ReadonlyMap<string, Driver>;
  /** Returns monotonic time in milliseconds. */
  readonly now: () => number;
  /** Starts a one-shot timer and returns a function that cancels it. */
  readonly after: (delayMs: number, run: () => void) => () => void;
};

export type AgentStateStore = {
  /** The machine's current boot ID. */
  readonly boot: string;
  /** State saved by the previous agent, if there was one. */
  readonly memory: AgentMemory | undefined;
  /** Persists state for the next agent. */
  readonly keepMemory: (memory: AgentMemory) => void;
};

const beatMs = 500;
/** Time until a newly started instance is reflected in the machine's load. */
const loadDelayMs = 2000;
/** Caps each shutdown phase, even if a service has a longer stop grace period. */
const closeMaxMs = 15_000;
const closePollMs = 50;
const beginMaxMs = 5000;
const lastWordMs = 1000;
/** With less lease time left than this, a start might finish after the lease has expired. */
const leaseMinMs = 500;
const toEnd: readonly InstanceState[] = ['stopping', 'overdue'];

/**
 * Continuously reconciles the instances running on a node with the replicated desired state: starts
 * missing instances and stops unassigned ones, regardless of what happened earlier.
 *
 * If the agent cannot renew its lease with the local server, it kills its instances when the lease
 * expires, because the cluster may then place them elsewhere. The assignments and the lease are
 * read atomically; see `NodeLease`.
 */
export class Agent {
  readonly #options: AgentOptions;
  readonly #tasks = new Map<string, Task>();
  /** Drivers that have not yet listed their running instances, so none can be reported missing. */
  readonly #silent: Set<Driver>;
  /** Keys of the reports in flight. */
  readonly #telling = new Set<string>();
  /**
   * Instances placed at or before this epoch are never started. The previous agent may already have
   * run them, and its report that they ended may still be in flight.
   */
  #floorEpoch = Number.POSITIVE_INFINITY;
  #duties: readonly Duty[] = [];
  #memory: AgentMemory;
  #isBeating = false;
  #isClosing = false;
  #isStopped = false;
  #callOffs: (() => void)[] = [];

  constructor(options: AgentOptions) {
    this.#options = options;
    const { boot, memory, now } = options;
    // Monotonic time restarts at boot: a lease saved at ten days of uptime would last ten more
    // days.
    const isOfThisBoot = memory?.boot === boot;
    this.#memory = isOfThisBoot ? memory : { boot, leaseEndsAtMs: now(), overlapping: [] };
    this.#silent = new Set(options.drivers.values());
  }

  /** The highest epoch whose instance is already reflected in the machine's load. */
  get shownEpoch(): number {
    const shownAtMs = this.#options.now() - loadDelayMs;
    const shown = [...this.#tasks.values()].filter(({ beganAtMs }) => beganAtMs <= shownAtMs);
    return Math.max(0, ...shown.map(({ epoch }) => epoch));
  }

  /** IDs of the instances that are starting or running. */
  get instances(): string[] {
    return [...this.#tasks.values()].filter(({ isAlive }) => isAlive).map(one => one.instance);
  }

  /** The addresses on which this node's instances listen. */
  get addresses(): string[] {
    return [...this.#tasks.values()].flatMap(task => task.addresses.map(one => one.address));
  }

  /** True once the lease has expired. Nothing may be started until it is renewed. */
  get isOverdue(): boolean {
    return this.#options.now() >= this.#memory.leaseEndsAtMs;
  }

  async start(): Promise<void> {
    this.#watchLease();
    // Query the drivers concurrently: the lease keeps running down while a slow driver responds.
    for (const driver of this.#silent) this.#adoptFrom(driver).catch(() => undefined);
    this.#begin();
    await this.#goOn();
  }

  async #adoptFrom(driver: Driver): Promise<void> {
    try {
      for (const found of await driver.found()) {
        const mayOverlap = this.#memory.overlapping.includes(keyOf(found.instance, found.epoch));
        const task = this.#add(found, mayOverlap);
        task.adopt(found);
        if (this.#isClosing) task.giveUp('stop');
      }
      this.#silent.delete(driver);
      this.#endOverdue();
    } catch {
      this.#after(beatMs, () => this.#adoptFrom(driver).catch(() => undefined));
    }
  }

  #begin(): void {
    this.#options.door.begin().then(
      epoch => {
        this.#floorEpoch = epoch;
      },
      () => this.#after(beatMs, () => this.#begin()),
    );
  }

  /** True once every driver has listed its running instances. */
  get hasFoundAll(): boolean {
    return this.#silent.size === 0;
  }

  #hasFoundAllOf(name: string | undefined): boolean {
    const driver = name === undefined ? undefined : this.#options.drivers.get(name);
    return driver === undefined ? this.hasFoundAll : !this.#silent.has(driver);
  }

  get #hasBegun(): boolean {
    return this.#floorEpoch !== Number.POSITIVE_INFINITY;
  }

  /**
   * True while the agent accepts new placements. It gives up instances placed before it registered.
   */
  get isOpen(): boolean {
    return this.#hasBegun && !this.#isClosing;
  }

  /** True if an instance is running, or might be running under a driver that has not responded. */
  get isBusy(): boolean {
    return !this.hasFoundAll || this.instances.length > 0;
  }

  /** Stops all instances and notifies the cluster, so they can be placed elsewhere immediately. */
  async close(wait: (ms: number) => Promise<unknown>): Promise<void> {
    this.#isClosing = true;
    // This query carries the agent's closing status, which stops further placements on this node.
    this.#options.door.duties().catch(() => undefined);
    for (const task of this.#tasks.values()) task.giveUp('stop');
    const within = async (ms: number, isDone: () => boolean): Promise<void> => {
      const endsAtMs = this.#options.now() + ms;
      while (!isDone() && this.#options.now() < endsAtMs) await wait(closePollMs);
    };
    // Also wait for slow drivers that have not yet listed their instances.
    await within(closeMaxMs, () => !this.isBusy);
    // Kill the rest: no agent will be here to stop them when their replacements start.
    for (const task of this.#tasks.values()) if (task.isAlive) task.kill();
    await within(closeMaxMs, () => this.instances.length === 0);
    // An agent started only to clean up after its predecessor may not have registered yet.
    await within(beginMaxMs, () => this.#hasBegun);
    let isTold = this.isBusy || !this.#hasBegun;
    const leave = async (): Promise<void> => this.#options.door.leave(this.#floorEpoch);
    if (!isTold) {
      const told = (): void => {
        isTold = true;
      };
      leave().then(told, told);
    }
    // Wait only briefly, because the entire cluster may be shutting down.
    await within(lastWordMs, () => isTold && this.#telling.size === 0);
    this.stop();
  }

  /** Stops the agent but leaves its instances running for the next agent to adopt. */
  stop(): void {
    this.#isStopped = true;
    for (const callOff of this.#callOffs) callOff();
  }

  /** Polls for assignments immediately instead of waiting for the next interval. */
  wake(): void {
    if (!this.#isStopped) this.#beat().catch(() => undefined);
  }

  async #goOn(): Promise<void> {
    if (this.#isStopped) return;
    await this.#beat().catch(() => undefined);
    for (const task of this.#tasks.values()) task.check().catch(() => undefined);
    this.#after(beatMs, () => this.#goOn().catch(() => undefined));
  }

  #after(delayMs: number, run: () => void): void {
    const callOff = this.#options.after(delayMs, () => {
      this.#callOffs = this.#callOffs.filter(one => one !== callOff);
      if (!this.#isStopped) run();
    });
    this.#callOffs.push(callOff);
  }

  async #beat(): Promise<void> {
    // Allow one poll at a time, so responses cannot arrive out of order.
    if (this.#isBeating) return;
    this.#isBeating = true;
    const askedAtMs = this.#options.now();
    // A list requested before registration may be stale and would stop instances needlessly.
    const hasBegun = this.#hasBegun;
    const told = await this.#options.door.duties().catch(() => undefined);
    this.#isBeating = false;
    if (told === undefined || this.#isStopped || !hasBegun) return;
    const endsAtMs = askedAtMs + told.leaseMs;
    if (endsAtMs > this.#memory.leaseEndsAtMs) this.#remember({ leaseEndsAtMs: endsAtMs });
    this.#duties = told.duties;
    this.#match();
  }

  #remember(changed: Partial<AgentMemory>): void {
    this.#memory = { ...this.#memory, ...changed };
    try {
      this.#options.keepMemory(this.#memory);
    } catch {
      // A failed save (a full disk, for example) is safe: the next agent sees an earlier lease
      // expiry, so it kills instances too early but never too late.
    }
  }

  /** Kills the instances when the lease expires. */
  #watchLease(): void {
    const leftMs = this.#memory.leaseEndsAtMs - this.#options.now();
    this.#endOverdue();
    this.#after(leftMs > 0 ? leftMs : beatMs, () => this.#watchLease());
  }

  #endOverdue(): void {
    if (!this.isOverdue) return;
    for (const task of this.#tasks.values()) if (!task.mayOverlap) task.giveUp('kill');
  }

  #match(): void {
    const wanted = new Set<string>();
    for (const duty of this.#duties) {
      wanted.add(keyOf(duty.instance.id, duty.instance.epoch));
      this.#do(duty);
    }
    for (const [key, task] of this.#tasks) {
      if (wanted.has(key)) continue;
      if (task.isAlive) task.stop();
      else this.#tasks.delete(key);
    }
  }

  #do(duty: Duty): void {
    const { id, epoch, state } = duty.instance;
    const task = this.#tasks.get(keyOf(id, epoch));
    if (task === undefined) {
      const isNew = state === 'starting' && epoch > this.#floorEpoch && !this.#isClosing;
      if (isNew && duty.run !== undefined) this.#start(duty, duty.run);
      // The instance is not running here: it exited while no agent was watching, or never started.
      else if (this.#hasFoundAllOf(duty.driver))
        this.#tell(duty, {
          state: 'ended',
          isSuccess: false,
          isGivenUp: state === 'starting',
          addresses: [],
          message: 'not running',
        });
      return;
    }
    if (toEnd.includes(state)) task.stop();
    if (!isKnownAs(task.state, state)) this.#tell(duty, task);
  }

  #start(
    { instance, driver: name = '' }: Duty,
    { content, mayOverlap }: NonNullable<Duty['run']>,
  ): void {
    const { id, epoch, deployment, unit, replica } = instance;
    const driver = this.#options.drivers.get(name);
    const isBusy = [...this.#tasks.values()].some(one => one.instance === id && one.isAlive);
    const isSilent = driver !== undefined && this.#silent.has(driver);
    const leftMs = this.#memory.leaseEndsAtMs - this.#options.now();
    if (isBusy || isSilent || leftMs < leaseMinMs) return;
    if (mayOverlap) this.#remember({ overlapping: [...this.#overlapping, keyOf(id, epoch)] });
    const task = this.#add({ instance: id, epoch }, mayOverlap);
    const work = { instance: id, epoch, deployment, unit, replica, content: textOf(content) };
    task.start(driver, work).catch(() => undefined);
  }

  /** Keys of the live tasks that may outlast the lease. */
  get #overlapping(): readonly string[] {
    return [...this.#tasks].flatMap(([key, one]) => (one.mayOverlap && one.isAlive ? key : []));
  }

  #add(start: { readonly instance: string; readonly epoch: number }, mayOverlap: boolean): Task {
    const beganAtMs = this.#options.now();
    const task = new Task(start, { mayOverlap, beganAtMs }, one => this.#changed(one));
    this.#tasks.set(keyOf(task.instance, task.epoch), task);
    return task;
  }

  /** Reports a state change immediately. The next poll resends the report if it is lost. */
  #changed(task: Task): void {
    const duty = this.#duties.find(
      ({ instance: { id, epoch } }) => id === task.instance && epoch === task.epoch,
    );
    if (duty !== undefined && !this.#isStopped) this.#tell(duty, task);
  }

  #tell(
    { instance: { id, epoch } }: Duty,
    {
      state,
      isSuccess,
      isGivenUp,
      addresses,
      message,
    }: Pick<Task, 'state' | 'isSuccess' | 'isGivenUp' | 'addresses' | 'message'>,
  ): void {
    const key = `${keyOf(id, epoch)} ${state}`;
    if (state === 'starting' || this.#telling.has(key)) return;
    this.#telling.add(key);
    const is = state === 'ended' && isGivenUp ? 'givenUp' : state;
    this.#options.door
      .report({ instance: id, epoch, is, isSuccess, addresses, message })
      .catch(() => undefined)
      .finally(() => this.#telling.delete(key));
  }
}

const keyOf = (instance: string, epoch: number): string => `${instance} ${epoch}`;
