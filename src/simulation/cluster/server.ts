import type { Replica } from '../../consensus/state/replica.ts';
import type {
  DirectoryId,
  Entry,
  MemberChange,
  Message,
  NodeId,
  Position,
} from '../../consensus/state/types.ts';
import type { LeasesState } from '../../machines/leases/lease-table.ts';
import type { Witness } from '../checkers/invariant-checker.ts';
import { SimulatedClock } from '../core/clock.ts';
import type { Station } from '../core/network.ts';
import { levelIn } from '../core/options.ts';
import { mix, Random } from '../core/random.ts';
import { type DiskContent, SimulatedDisk } from './disk.ts';
import { DiskAge } from './disk-rollback.ts';
import type { Surroundings } from './environment.ts';
import { type ProcessOwner, SimulatedProcess } from './process.ts';
import { ServerDoor } from './server-endpoint.ts';

/** A simulated server. It owns the clock and the disk, which outlive its successive processes. */
export class SimulatedServer implements Witness, ProcessOwner, Station {
  readonly id: NodeId;
  life = 0;
  stepCount = 0;
  readonly #around: Surroundings;
  readonly #random: Random;
  readonly #clock: SimulatedClock;
  readonly #disk: SimulatedDisk;
  #listed: readonly NodeId[];
  #process: SimulatedProcess | undefined;
  #hasLeft = false;
  #hasPower = true;
  /** Starts at or after this time run the upgraded server version. */
  readonly #upgradedAtMs: number;
  readonly diskAge: DiskAge;
  /** Supplies the random digits of incarnation numbers. */
  readonly #draws: Random;
  /** The API that simulated clients call. */
  readonly door: ServerDoor;

  constructor(place: number, listed: readonly NodeId[], around: Surroundings) {
    const { seed, clockDrift } = around.options;
    this.id = `n${place}` as NodeId;
    this.#around = around;
    this.#listed = listed;
    this.diskAge = new DiskAge(this.id, around);
    this.#draws = new Random(mix(seed, 22, place));
    this.#upgradedAtMs = around.options.upgradesAtMs[place] ?? Number.POSITIVE_INFINITY;
    this.#random = new Random(mix(seed, 4, place));
    this.#clock = new SimulatedClock(clockDrift, this.#random, new Random(mix(seed, 16, place)));
    this.door = new ServerDoor(this, around, {
      long: this.#random,
      unseen: new Random(mix(seed, 31, place)),
    });
    around.network.join(this);
    const name = `${around.clan}${this.id}`;
    this.#disk = new SimulatedDisk(this.id, around.options.disk, this.#random, name);
  }

  get replica(): Replica | undefined {
    return this.#process?.replica;
  }

  get refuses(): boolean {
    return this.#process === undefined && this.#hasPower;
  }

  get isLeader(): boolean {
    return this.#process?.replica.role === 'leader';
  }

  /** The number of live leases in the applied state. */
  get leaseCount(): number {
    const { leases } = this.#process?.host.applyLoop.state.states ?? {};
    return (leases as LeasesState | undefined)?.granted.size ?? 0;
  }

  /** The cluster's feature level according to the applied state. */
  get level(): number {
    return this.#process?.host.applyLoop.state.level ?? 0;
  }

  /** The feature level that the server will support at its next start. It never decreases. */
  get commandLevel(): number {
    const level = levelIn(this.#around.options);
    return this.#around.now() < this.#upgradedAtMs ? level : level + 1;
  }

  get lifeName(): string {
    return `${this.id} (start ${this.life})`;
  }

  /** The current process, or undefined while the server is down. */
  get process(): SimulatedProcess | undefined {
    return this.#process;
  }

  get isPaused(): boolean {
    return this.#process?.isPaused === true;
  }

  get appliedIndex(): number {
    return this.#process?.host.applyLoop.state.appliedIndex ?? 0;
  }

  get isWiped(): boolean {
    // A server that bootstraps the cluster again with its new disk is an ordinary member.
    return this.#disk.wipeCount > 0 && !this.hasJoined;
  }

  /** Whether the server has lost data and has not yet caught up with the committed log. */
  get isRecovering(): boolean {
    return this.#disk.isRecovering || this.diskAge.isOlder;
  }

  /** Whether the server cannot count towards a majority because it has lost data. */
  get isImpaired(): boolean {
    return this.isWiped || this.isRecovering;
  }

  get directoryId(): DirectoryId {
    return this.#disk.directoryId;
  }

  /** Whether the server has stopped because it was removed or its directory was replaced. */
  get hasLeft(): boolean {
    return this.#hasLeft;
  }

  /** The monotonic clock of the server's machine. */
  get clock(): Pick<SimulatedClock, 'at' | 'trueDuration'> {
    return this.#clock;
  }

  get hasJoined(): boolean {
    return this.#disk.config !== undefined;
  }

  /** The snapshot and archive that peers can fetch, or undefined while the server is down. */
  get served(): DiskContent | undefined {
    return this.#process === undefined ? undefined : this.#disk;
  }

  get durableVote(): { term: number; vote: NodeId | undefined } {
    return this.#disk;
  }

  holdsDurably(position: Position): boolean {
    return this.#disk.holdsDurably(this.#process?.store.durable ?? this.#disk.log, position);
  }

  entryAt(index: number): Entry | undefined {
    return this.#process?.store.entryAt(index);
  }

  start(): void {
    if (this.#process !== undefined || this.diskAge.isRefused) return;
    this.#hasLeft = false;
    if (this.#around.options.faultKinds.includes('olderDisk')) this.#disk.copy();
    this.diskAge.started();
    this.life += 1;
    this.#disk.beginIncarnation(this.#draws.next());
    this.#process = new SimulatedProcess({
      id: this.id,
      life: this.life,
      disk: this.#disk,
      clock: this.#clock,
      random: this.#random,
      around: this.#around,
      listed: this.#listed,
      owner: this,
      commandLevel: this.commandLevel,
    });
    this.#around.trace?.(`${this.id} starts (boot ${this.#disk.incarnation})`);
    this.#process.start();
  }

  /** Kills the process. After a power loss, only some of its pending writes are on disk. */
  crash(hasPower: boolean): void {
    const process = this.#process;
    if (process === undefined) return;
    this.#hasPower = hasPower;
    const { pendingCount } = process.store;
    const surviving = hasPower ? pendingCount : this.#random.below(pendingCount + 1);
    if (surviving < pendingCount) this.#around.marks.note('unsynced writes lost');
    process.end(surviving);
    this.#clock.wakeUp(this.#around.now());
    if (!hasPower) this.#clock.reboot();
    this.#process = undefined;
    if (!hasPower) this.#around.powerLost(this.id);
    this.#around.trace?.(`${this.id} crashes${hasPower ? '' : ' (power loss)'}`);
  }

  /** Schedules a crash between two effects of a step. See `SimulatedProcess.scheduleCrash`. */
  crashSoon(chance: number | undefined): void {
    this.#process?.crashSoon(chance);
  }

  /** Restarts the server with the upgraded version. */
  upgrade(): void {
    if (this.#process === undefined) return;
    this.crash(true);
    const { queue, now, options } = this.#around;
    queue.push(now() + 0.1 * options.timings.electionTimeoutMs, () => this.start());
  }

  /**
   * Kills the process, empties its data directory and optionally changes its configured server
   * list.
   */
  wipe(listed = this.#listed): void {
    this.#listed = listed;
    this.crash(true);
    this.#disk.wipe();
    this.diskAge.wiped();
    this.#around.trace?.(`${this.id} is wiped`);
  }

  hasCopy(boots: number): boolean {
    return this.#disk.hasCopy(boots);
  }

  /** Returns whether this server has received gossip from the peer's current incarnation. */
  knowsBootOf({ id, directoryId, replica }: SimulatedServer): boolean {
    const fact = this.replica?.facts.get(id)?.fact;
    const isSame = fact?.directoryId === directoryId;
    return isSame && fact.incarnation === replica?.identity.incarnation;
  }

  /** Kills the process and rolls its data directory back by `boots` starts. */
  putBack(boots: number): void {
    this.crash(true);
    this.#disk.putBack(boots);
    this.diskAge.putBack();
    this.#around.trace?.(`${this.id} is rolled back to incarnation ${this.#disk.incarnation}`);
  }

  /** Kills the process and deletes a suffix of its log, or the entire log. */
  loseLog(chance: number): void {
    this.crash(true);
    this.#disk.loseLog(chance);
    this.#around.trace?.(`${this.id} has lost a part of its log`);
  }

  /** Kills the process and makes its snapshot unreadable. */
  loseSnapshot(): void {
    this.crash(true);
    if (this.#disk.loseSnapshot()) this.#around.marks.note('a snapshot was lost');
  }

  /** Kills the process and makes its metadata, including the vote, unreadable. */
  loseMetadata(): void {
    this.crash(true);
    this.diskAge.refused();
  }

  slowDown(factor: number): void {
    this.#disk.slowness = factor;
  }

  pause(): void {
    if (this.#process !== undefined) this.#process.isPaused = true;
  }

  resume(): void {
    this.#clock.wakeUp(this.#around.now());
    this.#process?.resume();
  }

  /** Suspends the machine, which pauses the process and stops the monotonic clock. */
  fallAsleep(): void {
    if (this.#process === undefined || this.isPaused) return;
    this.pause();
    this.#clock.fallAsleep(this.#around.now());
  }

  setWallClock(): void {
    this.#clock.set();
  }

  receive(message: Message): void {
    this.#live(({ host }) => host.host.dispatch({ type: 'message', message }));
  }

  connected(peer: NodeId): void {
    this.#live(({ host }) => host.host.dispatch({ type: 'connected', peer }));
  }

  connectionRefused(peer: NodeId): void {
    this.#around.marks.note('a connection was refused');
    this.#live(({ host }) => host.host.dispatch({ type: 'connectionRefused', peer }));
  }

  changeMembers(changes: readonly MemberChange[]): void {
    this.#live(({ host }) => host.requests.changeMembers(changes, () => undefined));
  }

  transferLeadership(): void {
    this.#live(({ host }) => host.requests.transferLeadership(undefined, () => undefined));
  }

  turning(): void {
    this.stepCount += 1;
  }

  turned(wasInterrupted: boolean): void {
    if (wasInterrupted) {
      this.#around.marks.note('crashed between effects');
      this.crash(false);
      const { queue, now, options } = this.#around;
      queue.push(now() + options.timings.electionTimeoutMs, () => this.start());
    } else this.#around.oracle.stepped(this);
    if (this.#hasLeft || this.diskAge.isFound) this.crash(true);
  }

  appended(entries: readonly Entry[]): void {
    const { replica } = this;
    if (replica !== undefined) this.#around.oracle.appended(this, replica, entries);
  }

  said({ envelope }: Message): void {
    const [own] = envelope.facts;
    if (own !== undefined) this.#around.oracle.said(this, own.fact);
  }

  removed(): void {
    const { replica } = this;
    this.#hasLeft = true;
    if (replica !== undefined) this.#around.oracle.departed(this, replica);
  }

  halted(reason: string): void {
    this.diskAge.halted(reason);
  }

  #live(run: (process: SimulatedProcess) => void): void {
    const process = this.#process;
    process?.live(() => run(process));
  }
}
