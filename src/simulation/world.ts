import { setImmediate as yieldToEventLoop } from 'node:timers/promises';
import { violationListeners } from '../common/assert.ts';
import type { Message, NodeId } from '../consensus/state/types.ts';
import { InvariantChecker } from './checkers/invariant-checker.ts';
import { QuotaChecker } from './checkers/quota-checker.ts';
import { ShippedClients } from './clients/shipped-clients.ts';
import { withVirtualSystem } from './clients/virtual-system.ts';
import { describeServer } from './cluster/describe-server.ts';
import type { Environment } from './cluster/environment.ts';
import { SimulatedServer } from './cluster/server.ts';
import { Coverage } from './core/coverage.ts';
import { EventQueue } from './core/event-queue.ts';
import { assertInvariant } from './core/failure.ts';
import { Network, type NetworkTotals } from './core/network.ts';
import {
  areMembersChanging,
  getRoundTripMs,
  isListedAsNonVoter,
  type SimulationOptions,
} from './core/options.ts';
import { QuotaScript } from './core/quota-script.ts';
import { mixSeed, Random } from './core/random.ts';
import { FaultInjector } from './faults/fault-injector.ts';
import { type Fault, getPreludeMs } from './faults/fault-plan.ts';
import { assertDatesFollowClock } from './faults/final-clock-step.ts';
import {
  assertConvergence,
  assertLeasesExpire,
  assertLevelRises,
  assertReadable,
} from './faults/final-convergence.ts';
import { assertHashesAgree, assertRepaired } from './faults/final-hashes.ts';
import { ForeignCluster } from './faults/foreign-cluster.ts';
import { SimulatedOperator } from './faults/operator.ts';
import { StorageWorkload } from './storage/storage-workload.ts';
import { BullmqWorkload } from './workloads/bullmq.ts';
import { SimulatedClient } from './workloads/client.ts';
import { JobWorkload } from './workloads/jobs.ts';
import { SimulatedLeaseHolder } from './workloads/lease-holder.ts';
import { SimulatedReader } from './workloads/reader.ts';
import { ServiceWorkload } from './workloads/services.ts';
import { SimulatedStoreReader } from './workloads/store-reader.ts';
import { SimulatedWatcher } from './workloads/watcher.ts';

/** A run in which the servers process more events than this is considered livelocked. */
const stepsMax = 400_000;
/** The election timeouts in which a cluster settles before a lasting fault. */
const settlingTimeouts = 4;

/** The constructor signature shared by all workloads. */
type WorkloadClass<Instance> = new (
  index: number,
  servers: readonly SimulatedServer[],
  env: Environment,
) => Instance;

const createServerIds = (count: number): NodeId[] =>
  Array.from({ length: count }, (_, index) => `n${index}` as NodeId);

export type WorldReport = {
  readonly events: number;
  readonly virtualMs: number;
  readonly committed: number;
  readonly acked: number;
  /** The number of operations covered by the linearizability checks. */
  readonly keyOperations: number;
  readonly network: NetworkTotals;
  readonly coverage: Coverage;
};

/** Adds a caller's own clients and checks to a run. */
export type WorldExtension = Pick<Environment, 'applied'> & {
  createClients(servers: readonly SimulatedServer[], env: Environment): SimulatedClient[];
  /** Until it returns true, the clients get some more time after the faults are repaired. */
  hasDoneEnough(): boolean;
};

/** One simulation run: a cluster, its clients, the injected faults and the final checks. */
export class World {
  /** Writes a trace line with the virtual time. Undefined when tracing is off. */
  readonly trace: Environment['trace'];
  readonly #options: SimulationOptions;
  readonly #env: Environment;
  readonly #queue = new EventQueue();
  readonly #checker: InvariantChecker;
  readonly #coverage = new Coverage();
  readonly #network: Network;
  readonly #servers: readonly SimulatedServer[];
  readonly #clients: readonly SimulatedClient[];
  readonly #extraClients: readonly SimulatedClient[];
  readonly #extension: WorldExtension | undefined;
  readonly #readers: readonly SimulatedReader[];
  readonly #storeReaders: readonly SimulatedStoreReader[];
  readonly #watchers: readonly SimulatedWatcher[];
  readonly #leaseHolders: readonly SimulatedLeaseHolder[];
  readonly #jobWorkloads: readonly (BullmqWorkload | JobWorkload)[];
  readonly #serviceWorkloads: readonly ServiceWorkload[];
  readonly #storage: StorageWorkload | undefined;
  readonly #random: Random;
  readonly #faultInjector: FaultInjector;
  readonly #operator: SimulatedOperator;
  readonly #foreignCluster: ForeignCluster | undefined;
  #shippedClients: ShippedClients | undefined;
  #nowMs = 0;
  /** False if the last event may have left promise callbacks to run. */
  #arePromisesFlushed = true;
  #violation: string | undefined;

  constructor(options: SimulationOptions, trace: Environment['trace'], extension?: WorldExtension) {
    this.#options = options;
    this.#extension = extension;
    this.trace = trace && (text => trace(`${this.#nowMs.toFixed(2).padStart(10)} ${text}`));
    this.#random = new Random(mixSeed(options.seed, 6));
    const quota = options.workload.hasJobs ? new QuotaScript(options.seed) : undefined;
    this.#checker = this.#createChecker(quota);
    const { serverCount, spareCount } = options;
    const serverIds = createServerIds(serverCount + spareCount);
    const receive = (message: Message): void =>
      this.#servers.find(({ id }) => id === message.envelope.to)?.receive(message);
    this.#network = new Network(options, this.#queue, message => {
      receive(message);
      this.#foreignCluster?.receiveMisrouted(message);
    });
    const env = this.#createEnvironment(quota);
    this.#env = env;
    const initialMembers = serverIds.slice(0, serverCount);
    this.#servers = serverIds.map((_, index) => {
      // Spare servers list all servers in their configuration and must not bootstrap a second
      // cluster.
      const listedServers = index < serverCount ? initialMembers : serverIds;
      return new SimulatedServer(index, listedServers, env);
    });
    if (options.neighbour !== 'none')
      this.#foreignCluster = new ForeignCluster(env, serverIds, receive);
    this.#operator = new SimulatedOperator(this.#servers, env);
    const storage =
      options.storage && new StorageWorkload(this.#servers, this.#operator, env, options.storage);
    this.#storage = storage;
    this.#faultInjector = new FaultInjector(this.#servers, this.#operator, env, storage?.faults);
    this.#checker.setServers(this.#servers);
    const createMany = <Instance>(
      count: number,
      WorkloadClass: WorkloadClass<Instance>,
    ): Instance[] =>
      Array.from({ length: count }, (_, index) => new WorkloadClass(index, this.#servers, env));
    const { watcherCount, ttlMs, holderCount } = options.workload;
    const { hasStore, hasJobs, hasBullmq, hasServices } = options.workload;
    this.#clients = Array.from(
      { length: options.clients.count },
      (_, index) => new SimulatedClient(index, this.#servers, env, storage?.createWrite),
    );
    this.#extraClients = extension?.createClients(this.#servers, env) ?? [];
    this.#readers = createMany(options.clients.readerCount, SimulatedReader);
    this.#leaseHolders = createMany(ttlMs > 0 ? holderCount : 0, SimulatedLeaseHolder);
    this.#watchers = createMany(watcherCount, SimulatedWatcher);
    this.#storeReaders = createMany(hasStore ? 1 : 0, SimulatedStoreReader);
    this.#jobWorkloads = [
      ...createMany(hasBullmq ? 1 : 0, BullmqWorkload),
      ...createMany(hasJobs ? 1 : 0, JobWorkload),
    ];
    this.#serviceWorkloads = createMany(hasServices ? 1 : 0, ServiceWorkload);
  }

  #createChecker(quota: QuotaScript | undefined): InvariantChecker {
    const { clockDrift, machines } = this.#options;
    const quotaChecker = quota && new QuotaChecker(quota, machines, this.#coverage);
    return new InvariantChecker(() => this.#nowMs, clockDrift, machines, quotaChecker);
  }

  #createEnvironment(quota: QuotaScript | undefined): Environment {
    return {
      options: this.#options,
      queue: this.#queue,
      network: this.#network,
      checker: this.#checker,
      coverage: this.#coverage,
      directoryPrefix: '',
      now: () => this.#nowMs,
      misroute: id => this.#foreignCluster?.misroute(id),
      getPeerData: id => this.#servers.find(server => server.id === id)?.peerData,
      powerLost: id => {
        for (const workload of this.#serviceWorkloads) workload.powerLost(id);
      },
      flushPromises: () => {
        this.#arePromisesFlushed = false;
      },
      fail: violation => this.fail(violation),
      trace: this.trace,
      applied: this.#extension?.applied,
      quota,
    };
  }

  /** Ends the run with a violation after the current event. The first violation is kept. */
  fail(violation: string): void {
    this.#violation ??= violation;
  }

  /** Returns one line per server with its role, term, log positions and configuration. */
  describe(): string[] {
    return this.#servers.map(describeServer);
  }

  /**
   * Runs the fault plan and all checks. Throws `SimulationFailure` on a safety or liveness
   * violation.
   */
  async run(plan: readonly Fault[]): Promise<WorldReport> {
    const { fail } = this.#env;
    violationListeners.add(fail);
    try {
      return await this.#runWithClients(plan);
    } finally {
      violationListeners.delete(fail);
    }
  }

  #runWithClients(plan: readonly Fault[]): Promise<WorldReport> {
    if (!this.#options.workload.hasShippedClients) return this.#runPhases(plan);
    return withVirtualSystem(this.#env, async () => {
      const clients = new ShippedClients(this.#servers, this.#env, this.#runUntil.bind(this));
      this.#shippedClients = clients;
      try {
        clients.start();
        const report = await this.#runPhases(plan);
        clients.check();
        return report;
      } finally {
        clients.close();
      }
    });
  }

  #start(): void {
    const { electionTimeoutMs } = this.#options.timings;
    for (const server of this.#servers) {
      this.#queue.push(this.#random.next() * electionTimeoutMs, () => server.start());
    }
    this.#operator.start();
    this.#foreignCluster?.start();
    this.#storage?.start();
    for (const client of [...this.#clients, ...this.#extraClients]) client.start();
    for (const workload of [...this.#readers, ...this.#watchers]) workload.start();
    for (const workload of [...this.#leaseHolders, ...this.#storeReaders, ...this.#jobWorkloads])
      workload.start();
    for (const workload of this.#serviceWorkloads) workload.start();
    for (const [index, atMs] of this.#options.upgradesAtMs.entries())
      this.#queue.push(atMs, () => this.#servers[index]?.upgrade());
  }

  async #runPhases(plan: readonly Fault[]): Promise<WorldReport> {
    const { electionTimeoutMs } = this.#options.timings;
    this.#start();
    const lastingFault = plan.find(({ lastsWhile }) => lastsWhile !== undefined);
    for (const fault of plan.filter(other => other !== lastingFault))
      this.#queue.push(fault.atMs, () => this.#faultInjector.inject(fault));
    await this.#runUntil(this.#options.stormMs);
    this.#faultInjector.repairAll();
    if (lastingFault?.lastsWhile === 'busy') await this.#runLastingFault(lastingFault);
    this.#env.quota?.endAt(this.#checker.committedCount + 1);
    const runUntil = (endMs: number, isDone?: () => boolean) => this.#runUntil(endMs, isDone);
    await this.#storage?.assertWritesResume(runUntil);
    await this.#runLivenessPhase();
    for (const workload of this.#serviceWorkloads) {
      this.#faultInjector.repairAll();
      await workload.converge(runUntil);
    }
    if (this.#extension !== undefined) {
      this.#faultInjector.repairAll();
      await runUntil(this.#nowMs + 50 * electionTimeoutMs, this.#extension.hasDoneEnough);
    }
    await this.#converge();
    if (lastingFault?.lastsWhile === 'idle') await this.#runLastingFault(lastingFault);
    await this.#storage?.check(runUntil);
    this.#checker.checkJournal();
    this.#checker.keys.check();
    this.#checker.store.check();
    return this.#buildReport();
  }

  /** Injects a fault into a cluster without others, and checks that clients are still served. */
  async #runLastingFault(fault: Fault): Promise<void> {
    // Readers do not wait for replies, so a slow server's backlog could grow without bound.
    if (fault.kind === 'slowServers')
      for (const reader of [...this.#readers, ...this.#storeReaders]) reader.stop();
    this.#network.stabilize();
    await this.#runUntil(this.#nowMs + settlingTimeouts * this.#options.timings.electionTimeoutMs);
    this.#faultInjector.inject(fault);
    await this.#runUntil(this.#nowMs + getPreludeMs(fault, this.#options) + 1);
    await this.#shippedClients?.assertServed();
    this.#faultInjector.repairAll();
  }

  #buildReport(): WorldReport {
    return {
      events: this.#countSteps(),
      virtualMs: this.#nowMs,
      committed: this.#checker.committedCount,
      acked: this.#checker.acked.size,
      keyOperations: this.#checker.keys.size + this.#checker.store.size,
      network: this.#network.totals,
      coverage: this.#coverage,
    };
  }

  #countSteps(): number {
    return this.#servers.reduce((sum, { stepCount }) => sum + stepCount, 0);
  }

  async #runUntil(endMs: number, isDone = (): boolean => false): Promise<boolean> {
    while (!isDone()) {
      const event = this.#queue.pop();
      if (event === undefined) return false;
      this.#nowMs = Math.max(this.#nowMs, event.atMs);
      event.run();
      // The streams and promises of the shipped code can continue after any event.
      if (!this.#arePromisesFlushed || this.#shippedClients !== undefined)
        await this.#flushPromises();
      assertInvariant(this.#violation === undefined, this.#violation ?? '');
      if (this.#nowMs >= endMs || this.#countSteps() > stepsMax) return isDone();
    }
    return true;
  }

  /** Lets promise callbacks run before the next event, which keeps the run deterministic. */
  async #flushPromises(): Promise<void> {
    this.#arePromisesFlushed = true;
    await yieldToEventLoop();
  }

  /**
   * Leaves some permanent faults but keeps a majority connected, possibly indirectly. Checks that a
   * leader is elected and every client completes writes.
   */
  async #runLivenessPhase(): Promise<void> {
    this.#network.stabilize();
    for (const client of this.#clients) client.stabilize();
    const isBootstrapped = this.#servers.some(({ hasJoined }) => hasJoined);
    // Add no permanent faults during membership changes, because the majority may still change.
    if (isBootstrapped && !areMembersChanging(this.#options)) this.#leavePermanentFault();
    const initialAckCounts = this.#clients.map(({ ackedCount }) => ackedCount);
    const haveClientsProgressed = (): boolean =>
      this.#clients.every(
        ({ ackedCount }, index) => ackedCount >= (initialAckCounts[index] ?? 0) + 2,
      );
    const { timings, clients } = this.#options;
    const timeoutMs =
      80 * timings.electionTimeoutMs +
      40 * (clients.timeoutMs + clients.pauseMs) +
      this.#maxUncommittedCount() * getRoundTripMs(this.#options);
    const madeProgress = await this.#runUntil(this.#nowMs + timeoutMs, haveClientsProgressed);
    const stepLimitNote = this.#countSteps() > stepsMax ? ' (too many steps)' : '';
    assertInvariant(
      madeProgress,
      `liveness: clients made no progress with a connected majority${stepLimitNote}`,
    );
  }

  /**
   * Returns the largest backlog of uncommitted entries, which must commit before new writes can.
   */
  #maxUncommittedCount(): number {
    return Math.max(
      0,
      ...this.#servers.map(({ replica }) =>
        replica === undefined ? 0 : replica.log.lastIndex - replica.commit.index,
      ),
    );
  }

  #leavePermanentFault(): void {
    const isVoter = ({ id }: SimulatedServer): boolean => !isListedAsNonVoter(this.#options, id);
    const majority = Math.floor(this.#servers.filter(isVoter).length / 2) + 1;
    const wipedServers = this.#servers.filter(({ hasLostData }) => hasLostData);
    const intactServers = this.#shuffle(this.#servers.filter(({ hasLostData }) => !hasLostData));
    const intactVoters = intactServers.filter(isVoter);
    const downServers = [
      ...intactVoters.slice(0, this.#random.below(intactVoters.length - majority + 1)),
      ...intactServers.filter(server => !isVoter(server) && this.#random.chance(0.3)),
    ];
    const connectedServers = intactServers.filter(server => !downServers.includes(server));
    if (wipedServers.length + downServers.length > 0)
      this.#coverage.increment('liveness with servers lost');
    for (const server of downServers) server.crash(true);
    this.#sparsifyNetwork(connectedServers);
  }

  /** Blocks random links but keeps one path through all servers. */
  #sparsifyNetwork(servers: readonly SimulatedServer[]): void {
    const keepProbability = this.#random.pick([0, 0.3, 1] as const);
    if (keepProbability < 1) this.#coverage.increment('liveness over a sparse network');
    for (const [index, server] of servers.entries()) {
      for (const other of servers.slice(index + 2)) {
        if (!this.#random.chance(keepProbability)) this.#faultInjector.blockLink(server, other);
      }
    }
  }

  #shuffle<T>(items: readonly T[]): T[] {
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
    this.#faultInjector.repairAll();
    const writers = [...this.#clients, ...this.#leaseHolders, ...this.#jobWorkloads];
    for (const writer of [...writers, ...this.#extraClients]) writer.stop();
    await this.#shippedClients?.stop();
    const runUntil = this.#runUntil.bind(this);
    await assertRepaired(this.#servers, this.#env, runUntil);
    await assertConvergence(this.#servers, this.#env, runUntil);
    this.#servers.find(({ isLeader }) => isLeader)?.crash(true);
    this.#faultInjector.repairAll();
    await assertConvergence(this.#servers, this.#env, runUntil);
    await assertReadable(this.#servers, this.#env, runUntil);
    await assertLeasesExpire(this.#servers, this.#env, runUntil);
    await assertLevelRises(this.#servers, this.#env, runUntil);
    for (const workload of this.#jobWorkloads) await workload.drain(runUntil);
    await assertDatesFollowClock(this.#servers, this.#env, runUntil);
    await this.#assertWatchersCatchUp();
    await this.#assertForeignClusterHealthy();
    await assertHashesAgree(this.#servers, this.#env, runUntil);
  }

  async #assertForeignClusterHealthy(): Promise<void> {
    const foreignCluster = this.#foreignCluster;
    if (foreignCluster === undefined) return;
    const timeoutMs = 20 * this.#options.timings.electionTimeoutMs;
    const isHealthy = await this.#runUntil(this.#nowMs + timeoutMs, () => foreignCluster.isHealthy);
    assertInvariant(isHealthy, 'liveness: the foreign cluster has no working leader');
    foreignCluster.check(this.#servers);
  }

  async #assertWatchersCatchUp(): Promise<void> {
    for (const watcher of this.#watchers) watcher.stabilize();
    const areCaughtUp = (): boolean => this.#watchers.every(watcher => watcher.isCaughtUp);
    const timeoutMs = 20 * this.#options.timings.electionTimeoutMs;
    const isDone = await this.#runUntil(this.#nowMs + timeoutMs, areCaughtUp);
    assertInvariant(isDone, 'liveness: a watcher did not receive all committed changes');
  }
}
