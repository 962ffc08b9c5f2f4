import { setImmediate as turnOfTheOthers } from 'node:timers/promises';
import type { ByteString } from '../common/codec/byte-string.ts';
import { lastPosition } from '../consensus/invariants.ts';
import { isMember, isSteady } from '../consensus/state/quorum.ts';
import type { Config, Message, NodeId } from '../consensus/state/types.ts';
import { Oracle } from './checkers/invariant-checker.ts';
import type { Surroundings } from './cluster/environment.ts';
import { SimulatedServer } from './cluster/server.ts';
import { Marks } from './core/coverage.ts';
import { EventQueue } from './core/event-queue.ts';
import { demand } from './core/failure.ts';
import { Network, type NetworkTotals } from './core/network.ts';
import { levelIn, type SimulationOptions } from './core/options.ts';
import { mix, Random } from './core/random.ts';
import { Misfortunes } from './faults/fault-injector.ts';
import type { Fault } from './faults/fault-plan.ts';
import { Neighbour } from './faults/foreign-cluster.ts';
import { newestLeader, SimulatedOperator } from './faults/operator.ts';
import { SimulatedClient } from './workloads/client.ts';
import { JobShop } from './workloads/jobs.ts';
import { SimulatedHolder } from './workloads/lease-holder.ts';
import { SimulatedPipeline } from './workloads/pipeline.ts';
import { SimulatedReader } from './workloads/reader.ts';
import { SimulatedFleet } from './workloads/services.ts';
import { SimulatedStoreReader } from './workloads/store-reader.ts';
import { SimulatedWatcher } from './workloads/watcher.ts';

/** A run that takes more steps than this is considered livelocked. */
const stepsMax = 400_000;

/** The constructor signature shared by all workloads. */
type Kind<One> = new (
  place: number,
  servers: readonly SimulatedServer[],
  around: Surroundings,
) => One;

const namesOf = (count: number): NodeId[] =>
  Array.from({ length: count }, (_, place) => `n${place}` as NodeId);

export type WorldReport = {
  readonly events: number;
  readonly virtualMs: number;
  readonly committed: number;
  readonly acked: number;
  /** The number of operations covered by the linearizability checks. */
  readonly keyOperations: number;
  readonly network: NetworkTotals;
  readonly marks: Marks;
};

/** One simulation run: a cluster, its clients, the injected faults and the final checks. */
export class World {
  readonly #options: SimulationOptions;
  readonly #queue = new EventQueue();
  readonly #oracle: Oracle;
  readonly #marks = new Marks();
  readonly #network: Network;
  readonly #servers: readonly SimulatedServer[];
  readonly #clients: readonly SimulatedClient[];
  readonly #readers: readonly SimulatedReader[];
  readonly #storeReaders: readonly SimulatedStoreReader[];
  readonly #watchers: readonly SimulatedWatcher[];
  readonly #pipelines: readonly SimulatedPipeline[];
  readonly #holders: readonly SimulatedHolder[];
  readonly #shops: readonly JobShop[];
  readonly #fleets: readonly SimulatedFleet[];
  readonly #random: Random;
  readonly #misfortunes: Misfortunes;
  readonly #operator: SimulatedOperator;
  readonly #neighbour: Neighbour | undefined;
  #nowMs = 0;
  /** False if the last event may have left promise callbacks to run. */
  #isAtRest = true;
  #violation: string | undefined;

  constructor(options: SimulationOptions, trace: ((text: string) => void) | undefined) {
    this.#options = options;
    this.#random = new Random(mix(options.seed, 6));
    this.#oracle = new Oracle(() => this.#nowMs, options.clockDrift);
    const { serverCount, spareCount } = options;
    const all = namesOf(serverCount + spareCount);
    const receive = (message: Message): void =>
      this.#servers.find(({ id }) => id === message.envelope.to)?.receive(message);
    this.#network = new Network(options, this.#queue, message => {
      receive(message);
      this.#neighbour?.overhear(message);
    });
    const around: Surroundings = {
      options,
      queue: this.#queue,
      network: this.#network,
      oracle: this.#oracle,
      marks: this.#marks,
      clan: '',
      now: () => this.#nowMs,
      mixUp: id => this.#neighbour?.mixUp(id),
      served: id => this.#servers.find(server => server.id === id)?.served,
      powerLost: id => {
        for (const fleet of this.#fleets) fleet.powerLost(id);
      },
      awaitRest: () => {
        this.#isAtRest = false;
      },
      fail: violation => {
        this.#violation ??= violation;
      },
      trace: trace && (text => trace(`${this.#nowMs.toFixed(2).padStart(10)} ${text}`)),
    };
    const founders = all.slice(0, serverCount);
    this.#servers = all.map((_, place) => {
      // Spare servers list all servers in their configuration and must not bootstrap a second
      // cluster.
      const listed = place < serverCount ? founders : all;
      return new SimulatedServer(place, listed, around);
    });
    if (options.neighbour !== 'none') this.#neighbour = new Neighbour(around, all, receive);
    this.#operator = new SimulatedOperator(this.#servers, around);
    this.#misfortunes = new Misfortunes(this.#servers, this.#operator, around);
    this.#oracle.watch(this.#servers);
    const some = <One>(count: number, Kind: Kind<One>): One[] =>
      Array.from({ length: count }, (_, place) => new Kind(place, this.#servers, around));
    const { watcherCount, pipelineDepth, ttlMs, holderCount } = options.workload;
    const { hasStore, hasJobs, hasServices } = options.workload;
    this.#clients = some(options.clients.count, SimulatedClient);
    this.#readers = some(options.clients.readerCount, SimulatedReader);
    this.#holders = some(ttlMs > 0 ? holderCount : 0, SimulatedHolder);
    this.#watchers = some(watcherCount, SimulatedWatcher);
    this.#storeReaders = some(hasStore ? 1 : 0, SimulatedStoreReader);
    this.#pipelines = some(pipelineDepth > 0 ? 1 : 0, SimulatedPipeline);
    this.#shops = some(hasJobs ? 1 : 0, JobShop);
    this.#fleets = some(hasServices ? 1 : 0, SimulatedFleet);
  }

  /** Returns one line per server with its role, term, log positions and configuration. */
  describe(): string[] {
    return this.#servers.map(({ id, replica, appliedIndex, isPaused }) => {
      if (replica === undefined) return `${id} is down`;
      const { role, term, leader, vote, commit, log, durableIndex } = replica;
      const pull = replica.pulling.stream;
      const last = lastPosition(log);
      return (
        `${id} ${role}${isPaused ? ' (paused)' : ''} term ${term} vote ${vote} leader ${leader} ` +
        `last ${last.term}.${last.index} durable ${durableIndex} commit ${commit.term}.` +
        `${commit.index} applied ${appliedIndex} pulls ${pull?.path.join(' < ')} ` +
        `config ${configText(replica.config)}`
      );
    });
  }

  /**
   * Runs the fault plan and all checks. Throws `SimulationFailure` on a safety or liveness
   * violation.
   */
  async run(plan: readonly Fault[]): Promise<WorldReport> {
    const { electionTimeoutMs } = this.#options.timings;
    for (const server of this.#servers) {
      this.#queue.push(this.#random.next() * electionTimeoutMs, () => server.start());
    }
    this.#operator.start();
    this.#neighbour?.start();
    for (const client of this.#clients) client.start();
    for (const other of [...this.#readers, ...this.#watchers, ...this.#pipelines]) other.start();
    for (const other of [...this.#holders, ...this.#storeReaders, ...this.#shops]) other.start();
    for (const fleet of this.#fleets) fleet.start();
    for (const [place, atMs] of this.#options.upgradesAtMs.entries()) {
      this.#queue.push(atMs, () => this.#servers[place]?.upgrade());
    }
    for (const fault of plan) this.#queue.push(fault.atMs, () => this.#misfortunes.strike(fault));
    await this.#runUntil(this.#options.stormMs);
    this.#misfortunes.mendAll();
    await this.#runLivenessPhase();
    const runUntil = (endMs: number, isDone?: () => boolean) => this.#runUntil(endMs, isDone);
    for (const fleet of this.#fleets) {
      this.#misfortunes.mendAll();
      await fleet.settle(runUntil);
    }
    await this.#converge();
    this.#oracle.checkJournal();
    this.#oracle.keys.check();
    this.#oracle.store.check();
    return this.#report();
  }

  #report(): WorldReport {
    return {
      events: this.#events(),
      virtualMs: this.#nowMs,
      committed: this.#oracle.committedCount,
      acked: this.#oracle.acked.size,
      keyOperations: this.#oracle.keys.size + this.#oracle.store.size,
      network: this.#network.totals,
      marks: this.#marks,
    };
  }

  get #areMembersChanging(): boolean {
    const { spareCount, faultKinds } = this.#options;
    return spareCount > 0 || faultKinds.includes('olderDisk');
  }

  #events(): number {
    return this.#servers.reduce((sum, { stepCount }) => sum + stepCount, 0);
  }

  async #runUntil(endMs: number, isDone = (): boolean => false): Promise<boolean> {
    while (!isDone()) {
      const item = this.#queue.pop();
      if (item === undefined) return false;
      this.#nowMs = Math.max(this.#nowMs, item.atMs);
      item.run();
      if (!this.#isAtRest) await this.#rest();
      demand(this.#violation === undefined, this.#violation ?? '');
      if (this.#nowMs >= endMs || this.#events() > stepsMax) return isDone();
    }
    return true;
  }

  /** Lets promise callbacks run before the next event, which keeps the run deterministic. */
  async #rest(): Promise<void> {
    this.#isAtRest = true;
    await turnOfTheOthers();
  }

  /**
   * Leaves some permanent faults but keeps a majority connected, possibly indirectly. Checks that a
   * leader is elected and every client completes writes.
   */
  async #runLivenessPhase(): Promise<void> {
    this.#network.calmDown();
    for (const client of this.#clients) client.calmDown();
    const isFounded = this.#servers.some(({ hasJoined }) => hasJoined);
    // Add no permanent faults during membership changes, because the majority may still change.
    if (isFounded && !this.#areMembersChanging) this.#leavePermanentFault();
    const ackedBefore = this.#clients.map(({ ackedCount }) => ackedCount);
    const isServed = (): boolean =>
      this.#clients.every(({ ackedCount }, place) => ackedCount >= (ackedBefore[place] ?? 0) + 2);
    const { timings, clients, network } = this.#options;
    const roundTripMs = 2 * (network.delayMs + network.jitterMs);
    const patienceMs =
      80 * timings.electionTimeoutMs +
      40 * (clients.timeoutMs + clients.pauseMs) +
      this.#uncommitted() * roundTripMs;
    const isAlive = await this.#runUntil(this.#nowMs + patienceMs, isServed);
    const overrun = this.#events() > stepsMax ? ' (too many steps)' : '';
    demand(isAlive, `liveness: clients made no progress with a connected majority${overrun}`);
  }

  /**
   * Returns the largest backlog of uncommitted entries, which must commit before new writes can.
   */
  #uncommitted(): number {
    return Math.max(
      0,
      ...this.#servers.map(({ replica }) =>
        replica === undefined ? 0 : replica.log.lastIndex - replica.commit.index,
      ),
    );
  }

  #leavePermanentFault(): void {
    const majority = Math.floor(this.#servers.length / 2) + 1;
    const wiped = this.#servers.filter(({ isImpaired }) => isImpaired);
    const sound = this.#shuffled(this.#servers.filter(({ isImpaired }) => !isImpaired));
    const downCount = this.#random.below(sound.length - majority + 1);
    const down = sound.slice(0, downCount);
    const connected = sound.slice(downCount);
    if (wiped.length + downCount > 0) this.#marks.note('liveness with servers lost');
    for (const server of down) server.crash(true);
    this.#leaveOnlyATree(connected);
  }

  /** Blocks random links but keeps one path through all servers. */
  #leaveOnlyATree(servers: readonly SimulatedServer[]): void {
    const keep = this.#random.pick([0, 0.3, 1] as const);
    if (keep < 1) this.#marks.note('liveness over a sparse network');
    for (const [place, server] of servers.entries()) {
      for (const other of servers.slice(place + 2)) {
        if (!this.#random.chance(keep)) this.#misfortunes.cutLink(server, other);
      }
    }
  }

  #shuffled<T>(items: readonly T[]): T[] {
    return items
      .map(item => ({ item, key: this.#random.next() }))
      .sort((a, b) => a.key - b.key)
      .map(({ item }) => item);
  }

  /**
   * Repairs all faults, stops the writers and checks that the servers converge. Then restarts the
   * leader and checks that all entries are committed and readable without further writes.
   */
  async #converge(): Promise<void> {
    this.#misfortunes.mendAll();
    const writers = [...this.#clients, ...this.#pipelines, ...this.#holders, ...this.#shops];
    for (const one of writers) one.stop();
    await this.#demandConvergence();
    this.#servers.find(({ isLeader }) => isLeader)?.crash(true);
    this.#misfortunes.mendAll();
    await this.#demandConvergence();
    await this.#demandRead();
    await this.#demandExpiry();
    await this.#demandLevel();
    for (const shop of this.#shops) {
      await shop.workOff((endMs, isDone) => this.#runUntil(endMs, isDone));
    }
    await this.#demandWatches();
    await this.#demandNeighbour();
  }

  async #demandRead(): Promise<void> {
    const { electionTimeoutMs } = this.#options.timings;
    let isAnswered = false;
    const ask = (): void => {
      const leader = this.#servers.find(({ isLeader }) => isLeader);
      leader?.door.read({ consistency: 'quorum', maxStalenessMs: 0 }, 'a' as ByteString, found => {
        isAnswered ||= found !== undefined;
      });
      if (!isAnswered) this.#queue.push(this.#nowMs + electionTimeoutMs, ask);
    };
    ask();
    await this.#runUntil(this.#nowMs + 60 * electionTimeoutMs, () => isAnswered);
    demand(isAnswered, 'liveness: a healthy cluster did not serve a quorum read');
  }

  /** Checks that every lease expires on every member without client writes. */
  async #demandExpiry(): Promise<void> {
    const { timings, workload, clockDrift } = this.#options;
    const longestMs = (2 * workload.ttlMs) / (1 - clockDrift);
    const patienceMs = longestMs + 20 * timings.electionTimeoutMs;
    const isOver = (): boolean => {
      const { config } = newestLeader(this.#servers) ?? {};
      return this.#servers.every(server => server.leaseCount === 0 || !isMember(config, server));
    };
    const isGone = await this.#runUntil(this.#nowMs + patienceMs, isOver);
    demand(isGone, 'liveness: some leases never expired');
  }

  /** Checks that the feature level rises once all members are upgraded. */
  async #demandLevel(): Promise<void> {
    // A wiped server that has not rejoined never reports its supported level.
    const isWhole = this.#servers.every(({ isImpaired }) => !isImpaired);
    if (this.#options.upgradesAtMs.length === 0 || !isWhole) return;
    const patienceMs = 5000 + 20 * this.#options.timings.electionTimeoutMs;
    const level = levelIn(this.#options) + 1;
    const isRaised = (): boolean => {
      const { config } = newestLeader(this.#servers) ?? {};
      return this.#servers.every(server => server.level === level || !isMember(config, server));
    };
    const isDone = await this.#runUntil(this.#nowMs + patienceMs, isRaised);
    demand(isDone, 'liveness: the feature level did not rise after the upgrade');
    this.#marks.note('feature level raised');
  }

  async #demandNeighbour(): Promise<void> {
    const neighbour = this.#neighbour;
    if (neighbour === undefined) return;
    const patienceMs = 20 * this.#options.timings.electionTimeoutMs;
    const isWell = await this.#runUntil(this.#nowMs + patienceMs, () => neighbour.isWell);
    demand(isWell, 'liveness: the foreign cluster has no working leader');
    neighbour.check(this.#servers);
  }

  async #demandWatches(): Promise<void> {
    const isTold = (): boolean => this.#watchers.every(watcher => watcher.isTold);
    const patienceMs = 20 * this.#options.timings.electionTimeoutMs;
    const isDone = await this.#runUntil(this.#nowMs + patienceMs, isTold);
    demand(isDone, 'liveness: a watcher did not receive all committed changes');
  }

  async #demandConvergence(): Promise<void> {
    const isSame = (): boolean => {
      const leader = newestLeader(this.#servers);
      const committed = this.#oracle.committedCount;
      return (
        leader?.config !== undefined &&
        leader.commit.index === leader.log.lastIndex &&
        leader.commit.index === committed &&
        isSteady(leader.config) &&
        this.#servers.every(server =>
          isMember(leader.config, server)
            ? server.appliedIndex === committed
            : server.replica?.departure.state !== 'awaited',
        )
      );
    };
    const { timings, clients } = this.#options;
    const steps = 60 + 40 * (this.#areMembersChanging ? Math.max(1, this.#options.spareCount) : 0);
    const patienceMs = steps * timings.electionTimeoutMs + 10 * clients.timeoutMs;
    const hasConverged = await this.#runUntil(this.#nowMs + patienceMs, isSame);
    demand(hasConverged, 'liveness: the servers did not converge after all faults were repaired');
  }
}

/** Formats a configuration as `2.5: n0 n1 (n2) -n3`, where n2 is a learner and n3 is leaving. */
function configText(config: Config | undefined): string {
  if (config === undefined) return 'none';
  const members = config.members.map(({ id, isVoter, isLeaving }) => {
    const name = isVoter ? id : `(${id})`;
    return isLeaving ? `-${name}` : name;
  });
  return `${config.id.term}.${config.id.version}: ${members.join(' ')}`;
}
