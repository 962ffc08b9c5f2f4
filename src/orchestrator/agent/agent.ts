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

/** The way to the cluster: an agent knows no other. */
export type AgentDoor = {
  /**
   * What this node is to run; undefined when its server does not say. It shows whatever was told or
   * heard here before: a server that was just started may have a state of long ago.
   */
  duties(): Promise<Duties | undefined>;
  /** A number from the log that is greater than the epoch of all that was placed before. */
  begin(): Promise<number>;
  /** Resolves once the log has it, or it was given up. */
  report(report: Report): Promise<void>;
  /** Nothing runs here any more, says the agent that has begun with this number: others may. */
  leave(epoch: number): Promise<void>;
};

/** What an agent leaves to the next one of its node. */
export type AgentMemory = {
  /** Of the machine: its clock begins anew with each. */
  readonly boot: string;
  /** Until when services may run, by that clock. */
  readonly leaseEndsAtMs: number;
  /** Starts that go on behind that. */
  readonly overlapping: readonly string[];
};

export type AgentOptions = {
  readonly door: AgentDoor;
  /** By name. */
  readonly drivers: ReadonlyMap<string, Driver>;
  /** In milliseconds, of a clock that never goes back. */
  readonly now: () => number;
  /** Runs once; the function that it returns calls it off. */
  readonly after: (delayMs: number, run: () => void) => () => void;
  /** Tells one start of the machine from the next. */
  readonly boot: string;
  /** Of the agent before; undefined: there was none. */
  readonly memory: AgentMemory | undefined;
  /** For the next agent. */
  readonly keepMemory: (memory: AgentMemory) => void;
};

const beatMs = 500;
/** What has been started shows in the load of the machine after a while. */
const loadDelayMs = 2000;
/** Services have a time of grace of their own; whoever ends the agent has less. */
const closeMaxMs = 15_000;
const closePollMs = 50;
const beginMaxMs = 5000;
const lastWordMs = 1000;
/** What is started with less than this left of the lease may come too late. */
const leaseMinMs = 500;
const toEnd: readonly InstanceState[] = ['stopping', 'overdue'];

/**
 * Makes what runs on its node match what the log says, again and again: what should run and does
 * not is started, what runs and should not is ended. It does not matter what has happened before.
 *
 * Without news from its server it ends everything when its lease is over, for then the log may give
 * it to others. List and lease are of one moment: see `NodeLease`.
 */
export class Agent {
  readonly #options: AgentOptions;
  readonly #tasks = new Map<string, Task>();
  /** They have not told yet what runs: as long as there is one, nothing is taken for gone. */
  readonly #silent: Set<Driver>;
  /** Reports that are on their way. */
  readonly #telling = new Set<string>();
  /**
   * What was placed up to here is not started any more: the agent before may have done so, and told
   * the log of its end with a word that is still on its way.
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
    // A lease of ten days of uptime would hold for ten days after the next start of the machine.
    const isOfThisBoot = memory?.boot === boot;
    this.#memory = isOfThisBoot ? memory : { boot, leaseEndsAtMs: now(), overlapping: [] };
    this.#silent = new Set(options.drivers.values());
  }

  /** The load of the machine shows the starts up to this one. */
  get shownEpoch(): number {
    const shownAtMs = this.#options.now() - loadDelayMs;
    const shown = [...this.#tasks.values()].filter(({ beganAtMs }) => beganAtMs <= shownAtMs);
    return Math.max(0, ...shown.map(({ epoch }) => epoch));
  }

  /** All that runs, or is about to. */
  get instances(): string[] {
    return [...this.#tasks.values()].filter(({ isAlive }) => isAlive).map(one => one.instance);
  }

  /** On which they listen. */
  get addresses(): string[] {
    return [...this.#tasks.values()].flatMap(task => task.addresses.map(one => one.address));
  }

  /** Without news it may run nothing. */
  get isOverdue(): boolean {
    return this.#options.now() >= this.#memory.leaseEndsAtMs;
  }

  async start(): Promise<void> {
    this.#watchLease();
    // One that is slow must not keep the others waiting: their leases go on.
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

  /** All that runs here is known. */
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

  /** What is placed here from now on, it starts; what was before, it gives up. */
  get isOpen(): boolean {
    return this.#hasBegun && !this.#isClosing;
  }

  /** Something runs, or may run where nobody has answered yet: it has to be ended in time. */
  get isBusy(): boolean {
    return !this.hasFoundAll || this.instances.length > 0;
  }

  /** Ends all that runs, and tells the log, so that it can go elsewhere at once. */
  async close(wait: (ms: number) => Promise<unknown>): Promise<void> {
    this.#isClosing = true;
    // So that nothing is given to it in the meantime.
    this.#options.door.duties().catch(() => undefined);
    for (const task of this.#tasks.values()) task.giveUp('stop');
    const within = async (ms: number, isDone: () => boolean): Promise<void> => {
      const endsAtMs = this.#options.now() + ms;
      while (!isDone() && this.#options.now() < endsAtMs) await wait(closePollMs);
    };
    // A driver that has not told yet what runs may be slow.
    await within(closeMaxMs, () => !this.isBusy);
    // Nobody would be there to end it, when others have its place.
    for (const task of this.#tasks.values()) if (task.isAlive) task.kill();
    await within(closeMaxMs, () => this.instances.length === 0);
    // One that was started only to end what its predecessor has left may not have come so far.
    await within(beginMaxMs, () => this.#hasBegun);
    let isTold = this.isBusy || !this.#hasBegun;
    const leave = async (): Promise<void> => this.#options.door.leave(this.#floorEpoch);
    if (!isTold) {
      const told = (): void => {
        isTold = true;
      };
      leave().then(told, told);
    }
    // All servers may be stopping, and nobody be there to hear it.
    await within(lastWordMs, () => isTold && this.#telling.size === 0);
    this.stop();
  }

  /** What runs goes on, for the next agent. */
  stop(): void {
    this.#isStopped = true;
    for (const callOff of this.#callOffs) callOff();
  }

  /** Something has changed: looks at once. */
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
    // Two answers must not overtake each other.
    if (this.#isBeating) return;
    this.#isBeating = true;
    const askedAtMs = this.#options.now();
    // Before it has begun, the list may be of long ago: what runs would be ended for nothing.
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
      // A full disk, say. The next agent would end too soon what runs, and never too late.
    }
  }

  /** Ends everything when the lease does. */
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
      // Nothing of it runs here: it has ended while nobody looked, or was never begun.
      else if (this.#hasFoundAllOf(duty.driver))
        this.#tell(duty, {
          state: 'ended',
          isSuccess: false,
          isGivenUp: state === 'starting',
          addresses: [],
          message: 'it was gone',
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

  /** Of what still runs. */
  get #overlapping(): readonly string[] {
    return [...this.#tasks].flatMap(([key, one]) => (one.mayOverlap && one.isAlive ? key : []));
  }

  #add(start: { readonly instance: string; readonly epoch: number }, mayOverlap: boolean): Task {
    const beganAtMs = this.#options.now();
    const task = new Task(start, { mayOverlap, beganAtMs }, one => this.#changed(one));
    this.#tasks.set(keyOf(task.instance, task.epoch), task);
    return task;
  }

  /** The log hears of it at once; should that be lost, again with the next beat. */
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
