import { supportedFeatureLevel } from '../../common/feature-levels.ts';
import type { JournalLimits } from '../../common/journal-limits.ts';
import type { Replica } from '../../consensus/state/replica.ts';
import type {
  DirectoryId,
  Entry,
  Member,
  MemberChange,
  Message,
  NodeId,
  Position,
} from '../../consensus/state/types.ts';
import { captureTrims } from '../../host/journal/peer-trims.ts';
import type { MachineDefinition } from '../../machines/contract/definition.ts';
import type { LeasesState } from '../../machines/leases/lease-table.ts';
import type { ObservedServer } from '../checkers/invariant-checker.ts';
import { SimulatedClock } from '../core/clock.ts';
import type { NetworkNode } from '../core/network.ts';
import { mixSeed, Random } from '../core/random.ts';
import { createLottery, ticketCount } from '../models/custom/lottery-machine.ts';
import type { SimulatedArchiveDirectory } from './archive.ts';
import { SimulatedDisk, type SimulatedSnapshot } from './disk.ts';
import { DiskHealth } from './disk-rollback.ts';
import type { SimulatedDiskSpace } from './disk-space.ts';
import type { Environment, PeerData } from './environment.ts';
import { PlantedDivergence } from './planted-divergence.ts';
import { type ProcessOwner, SimulatedProcess } from './process.ts';
import { ServerEndpoint } from './server-endpoint.ts';
import { noSlowness } from './slowness.ts';

/** A simulated server. It owns the clock and the disk, which outlive its successive processes. */
export class SimulatedServer implements ObservedServer, ProcessOwner, NetworkNode {
  readonly id: NodeId;
  startCount = 0;
  stepCount = 0;
  slowness = noSlowness;
  journalLimits: JournalLimits = { maxBytes: undefined, maxAgeMs: undefined };
  /** Limits the disk's size from the next start on. Default: unlimited. */
  diskSpace: SimulatedDiskSpace | undefined;
  readonly #env: Environment;
  readonly #random: Random;
  readonly #clock: SimulatedClock;
  readonly #disk: SimulatedDisk;
  #listedServers: readonly NodeId[];
  #process: SimulatedProcess | undefined;
  #hasLeft = false;
  #hasPower = true;
  /** The simulated time of this server's upgrade. From then on, a restart runs the new version. */
  readonly #upgradedAtMs: number;
  readonly diskHealth: DiskHealth;
  readonly planted: PlantedDivergence;
  /** Generates the random suffix of the ID (incarnation) that each boot of this server gets. */
  readonly #incarnationRandom: Random;
  /** The API that simulated clients call. */
  readonly endpoint: ServerEndpoint;

  constructor(index: number, listedServers: readonly NodeId[], env: Environment) {
    const { seed, clockDrift } = env.options;
    this.id = `n${index}` as NodeId;
    this.#env = env;
    this.#listedServers = listedServers;
    this.diskHealth = new DiskHealth(this.id, env);
    this.#incarnationRandom = new Random(mixSeed(seed, 22, index));
    this.#upgradedAtMs = env.options.upgradesAtMs[index] ?? Number.POSITIVE_INFINITY;
    this.#random = new Random(mixSeed(seed, 4, index));
    this.#clock = new SimulatedClock(
      clockDrift,
      this.#random,
      new Random(mixSeed(seed, 16, index)),
    );
    this.endpoint = new ServerEndpoint(this, env, {
      long: this.#random,
      unseen: new Random(mixSeed(seed, 31, index)),
    });
    env.network.join(this);
    const name = `${env.directoryPrefix}${this.id}`;
    this.#disk = new SimulatedDisk(this.id, env.options.disk, this.#random, name);
    this.planted = new PlantedDivergence(this.id, this.#disk, env);
  }

  /** The data directory. Change it only while the server is down. */
  get disk(): SimulatedDisk {
    return this.#disk;
  }

  get replica(): Replica | undefined {
    return this.#process?.replica;
  }

  get refusesConnections(): boolean {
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
    const { options, now } = this.#env;
    return now() < this.#upgradedAtMs ? options.level : supportedFeatureLevel;
  }

  /** The custom state machines that the server will load at its next start. */
  get #machines(): readonly MachineDefinition[] | undefined {
    const { machines, upgradesAtMs, hasLottery } = this.#env.options;
    const isBeforeUpgrade = upgradesAtMs.length > 0 && this.#env.now() < this.#upgradedAtMs;
    const loaded = isBeforeUpgrade ? machines?.map(item => item.previous ?? item) : machines;
    if (!hasLottery) return loaded;
    const random = new Random(mixSeed(this.#env.options.seed, 98, Math.floor(this.#env.now())));
    return [...(loaded ?? []), createLottery(() => random.below(ticketCount))];
  }

  get processName(): string {
    return `${this.id} (start ${this.startCount})`;
  }

  /** The current process, or undefined while the server is down. */
  get process(): SimulatedProcess | undefined {
    return this.#process;
  }

  get nowMs(): number {
    return this.#process?.now() ?? this.#env.now();
  }

  get isPaused(): boolean {
    return this.#process?.isPaused === true;
  }

  get appliedIndex(): number {
    return this.#process?.host.applyLoop.state.appliedIndex ?? 0;
  }

  get isWiped(): boolean {
    // A server stops counting as wiped once it has joined or bootstrapped a cluster again.
    return this.#disk.wipeCount > 0 && !this.hasJoined;
  }

  /** Whether the server has lost data and has not yet caught up with the committed log. */
  get isRecovering(): boolean {
    return this.#disk.isRecovering || this.diskHealth.isUnusable;
  }

  /** Whether the server cannot count towards a majority because it has lost data. */
  get hasLostData(): boolean {
    return this.isWiped || this.isRecovering || this.isDiverged;
  }

  /** Whether the server has a planted divergence that is not completely repaired. */
  get isDiverged(): boolean {
    return this.planted.isPresent(this.#process?.host.applyLoop.state);
  }

  get directoryId(): DirectoryId {
    return this.#disk.directoryId;
  }

  /** Whether the server has stopped because it was removed or its directory was replaced. */
  get hasLeft(): boolean {
    return this.#hasLeft;
  }

  /** The clocks of the server's machine. */
  get clock(): Pick<SimulatedClock, 'at' | 'wallAt' | 'trueDuration'> {
    return this.#clock;
  }

  /** The members in the data directory. Undefined unless the server has been a member. */
  get storedMembers(): readonly Member[] | undefined {
    return this.#disk.config?.members;
  }

  get hasJoined(): boolean {
    return this.#disk.config !== undefined;
  }

  /** The snapshot and archive that peers can fetch, or undefined while the server is down. */
  get peerData(): PeerData | undefined {
    if (this.#process === undefined) return undefined;
    const { host, repair } = this.#process.host;
    const { sources } = this.#process;
    return {
      disk: this.#disk,
      planted: this.planted,
      repair,
      sources,
      lifetime: this.#process,
      captureTrims: lastIndex => captureTrims(sources, host.view(), lastIndex),
    };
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

  /** Starts the process, optionally with another configured server list. */
  start(listedServers = this.#listedServers): void {
    if (this.#process !== undefined || this.diskHealth.isCorrupt) return;
    this.#listedServers = listedServers;
    this.#hasLeft = false;
    if (this.#env.options.faultKinds.includes('olderDisk')) this.#disk.copy();
    this.diskHealth.onStart();
    this.startCount += 1;
    this.#disk.beginIncarnation(this.#incarnationRandom.next());
    this.#process = new SimulatedProcess({
      id: this.id,
      startCount: this.startCount,
      disk: this.#disk,
      clock: this.#clock,
      random: this.#random,
      env: this.#env,
      listedServers: this.#listedServers,
      owner: this,
      commandLevel: this.commandLevel,
      machines: this.#machines,
    });
    this.#env.trace?.(`${this.id} starts (boot ${this.#disk.incarnation})`);
    this.#process.start();
  }

  /** Kills the process. After a power loss, only some of its pending writes are on disk. */
  crash(hasPower: boolean): void {
    const process = this.#process;
    if (process === undefined) return;
    this.#hasPower = hasPower;
    const { pendingCount } = process.store;
    const survivingCount = hasPower ? pendingCount : this.#random.below(pendingCount + 1);
    if (survivingCount < pendingCount) this.#env.coverage.increment('unsynced writes lost');
    process.end(survivingCount);
    this.#disk.archive = this.#disk.archive.copy(hasPower ? undefined : this.#random);
    this.#clock.resume(this.#env.now());
    if (!hasPower) this.#clock.reboot();
    this.#process = undefined;
    if (!hasPower) this.#env.powerLost(this.id);
    this.#env.trace?.(`${this.id} crashes${hasPower ? '' : ' (power loss)'}`);
  }

  /** Schedules a crash between two effects of one event. See `SimulatedProcess.scheduleCrash`. */
  scheduleCrash(randomFraction: number | undefined): void {
    this.#process?.scheduleCrash(randomFraction);
  }

  /** Restarts the server with the upgraded version. */
  upgrade(): void {
    if (this.#process === undefined) return;
    this.crash(true);
    const { queue, now, options } = this.#env;
    queue.push(now() + 0.1 * options.timings.electionTimeoutMs, () => this.start());
  }

  /**
   * Kills the process, empties its data directory and optionally changes its configured server
   * list.
   */
  wipe(listedServers = this.#listedServers): void {
    this.#listedServers = listedServers;
    this.crash(true);
    this.#disk.wipe();
    this.diskHealth.markWiped();
    this.#env.trace?.(`${this.id} is wiped`);
  }

  /** Fills the empty data directory as `restore` does. */
  restore(snapshot: SimulatedSnapshot, archive: SimulatedArchiveDirectory): void {
    this.#disk.storeSnapshot(snapshot);
    this.#disk.archive = archive.copy();
    this.#disk.persistVote(snapshot.position.term, undefined);
  }

  hasCopy(restartsAgo: number): boolean {
    return this.#disk.hasCopy(restartsAgo);
  }

  /** Whether this server has received gossip that the peer published since its last restart. */
  knowsIncarnationOf({ id, directoryId, replica }: SimulatedServer): boolean {
    const fact = this.replica?.facts.get(id)?.fact;
    const isSameDirectory = fact?.directoryId === directoryId;
    return isSameDirectory && fact.incarnation === replica?.identity.incarnation;
  }

  /**
   * Kills the process and restores its data directory to the state of `restartsAgo` restarts ago.
   */
  rollBack(restartsAgo: number): void {
    this.crash(true);
    this.#disk.rollBack(restartsAgo);
    this.diskHealth.markRolledBack();
    this.#env.trace?.(`${this.id} is rolled back to incarnation ${this.#disk.incarnation}`);
  }

  /** Kills the process and deletes a suffix of its log, or the entire log. */
  loseLog(randomFraction: number): void {
    this.crash(true);
    this.#disk.loseLog(randomFraction);
    this.#env.trace?.(`${this.id} has lost a part of its log`);
  }

  /** Kills the process and makes its snapshot unreadable. */
  loseSnapshot(): void {
    this.crash(true);
    if (this.#disk.loseSnapshot()) this.#env.coverage.increment('a snapshot was lost');
  }

  /** Kills the process and makes its metadata, including the vote, unreadable. */
  loseMetadata(): void {
    this.crash(true);
    this.diskHealth.markCorrupt();
  }

  slowDown(factor: number): void {
    this.#disk.latencyFactor = factor;
  }

  pause(): void {
    if (this.#process !== undefined) this.#process.isPaused = true;
  }

  resume(): void {
    this.#clock.resume(this.#env.now());
    this.#process?.resume();
  }

  /** Suspends the machine, which pauses the process and stops the monotonic clock. */
  suspend(): void {
    if (this.#process === undefined || this.isPaused) return;
    this.pause();
    // A stalled process has already read its clock at the end of the stall, and it must not go back.
    if (this.#process.now() <= this.#env.now()) this.#clock.suspend(this.#env.now());
  }

  setWallClock(stepMs?: number): void {
    this.#clock.set(stepMs);
  }

  receive(message: Message): void {
    this.#runIfAlive(({ host }) => host.host.dispatch({ type: 'message', message }));
  }

  connected(peer: NodeId): void {
    this.#runIfAlive(({ host }) => host.host.dispatch({ type: 'connected', peer }));
  }

  connectionRefused(peer: NodeId): void {
    this.#env.coverage.increment('a connection was refused');
    this.#runIfAlive(({ host }) => host.host.dispatch({ type: 'connectionRefused', peer }));
  }

  changeMembers(changes: readonly MemberChange[]): void {
    this.#runIfAlive(({ host }) => host.requests.changeMembers(changes, () => undefined));
  }

  transferLeadership(): void {
    this.#runIfAlive(({ host }) => host.requests.transferLeadership(undefined, () => undefined));
  }

  beforeEffects(): void {
    this.stepCount += 1;
  }

  afterEffects(wasInterrupted: boolean): void {
    if (wasInterrupted) {
      this.#env.coverage.increment('crashed between effects');
      this.crash(false);
      const { queue, now, options } = this.#env;
      queue.push(now() + options.timings.electionTimeoutMs, () => this.start());
    } else {
      this.#env.checker.checkStep(this);
      this.#process?.checkDivergence();
    }
    if (this.#hasLeft || this.diskHealth.isDetected) this.crash(true);
  }

  appended(entries: readonly Entry[]): void {
    const { replica } = this;
    if (replica !== undefined) this.#env.checker.checkAppend(this, replica, entries);
  }

  onSend({ envelope }: Message): void {
    const [ownFact] = envelope.facts;
    if (ownFact !== undefined) this.#env.checker.checkGossip(this, ownFact.fact);
  }

  removed(): void {
    const { replica } = this;
    this.#hasLeft = true;
    if (replica !== undefined) this.#env.checker.checkRemoval(this, replica);
  }

  halted(reason: string): void {
    this.diskHealth.onHalt(reason);
  }

  #runIfAlive(run: (process: SimulatedProcess) => void): void {
    const process = this.#process;
    process?.runIfAlive(() => run(process));
  }
}
