import { setImmediate as yieldToEventLoop } from 'node:timers/promises';
import type { Replica } from '../../../src/consensus/state/replica.ts';
import type { Message, NodeId } from '../../../src/consensus/state/types.ts';
import { InvariantChecker } from '../../../src/simulation/checkers/invariant-checker.ts';
import type { Environment } from '../../../src/simulation/cluster/environment.ts';
import { SimulatedServer } from '../../../src/simulation/cluster/server.ts';
import { Coverage } from '../../../src/simulation/core/coverage.ts';
import { EventQueue } from '../../../src/simulation/core/event-queue.ts';
import { Network } from '../../../src/simulation/core/network.ts';
import type { SimulationOptions } from '../../../src/simulation/core/options.ts';
import { Random } from '../../../src/simulation/core/random.ts';
import { chooseBaseOptions } from '../../../src/simulation/options-for-seed.ts';
import { SimulatedClient } from '../../../src/simulation/workloads/client.ts';

export type ClusterShape = {
  readonly voters: number;
  readonly nonVoters?: number;
  readonly depthMax?: number;
  readonly seed?: number;
  readonly compactionKeeps?: number;
  readonly snapshotInterval?: number;
  readonly zones?: readonly string[];
};

/** Uses the server's default settings on a fast network without faults. */
function buildOptions({
  voters,
  nonVoters = 0,
  depthMax = 3,
  seed = 1,
  compactionKeeps,
  snapshotInterval = 0,
  zones = [],
}: ClusterShape): SimulationOptions {
  const base = chooseBaseOptions(1, new Random(1));
  const [batchMaxBytes, windowBytes] = [2 ** 20, 2 ** 23];
  return {
    ...base,
    ...{ seed, serverCount: voters + nonVoters, nonVoterCount: nonVoters, spareCount: 0 },
    timings: {
      heartbeatIntervalMs: 200,
      electionTimeoutMs: 1000,
      leaseMs: 500,
      clockDriftMax: 0.1,
    },
    limits: {
      ...{ batchMaxBytes, pullWindowBytes: windowBytes, tailMaxBytes: windowBytes },
      ...{ uncommittedMaxBytes: windowBytes, depthMax },
    },
    network: { delayMs: 0.2, jitterMs: 0.2, loss: 0, duplication: 0, isOrdered: true },
    disk: { latencyMs: 0.5, jitterMs: 0.5 },
    workload: { ...base.workload, ttlMs: 0, hasStore: false, hasJobs: false, hasServices: false },
    clients: { count: 1, pauseMs: 100, timeoutMs: 1000, batchMax: 1, readerCount: 0 },
    ...{ faultKinds: [], upgradesAtMs: [], neighbour: 'none', hasUnequalLeases: false },
    ...{ clockDrift: 0, snapshotInterval, compactionKeeps, zones },
  };
}

/** A simulated cluster that a test drives step by step. All invariants are checked as it runs. */
export class SimulatedCluster {
  readonly servers: readonly SimulatedServer[];
  readonly env: Environment;
  nowMs = 0;
  #delivered: Message[] | undefined;
  #hasPendingPromises = false;
  #violation: string | undefined;

  private constructor(options: SimulationOptions) {
    const queue = new EventQueue();
    const ids = Array.from({ length: options.serverCount }, (_, index) => `n${index}` as NodeId);
    const network = new Network(options, queue, message => {
      this.#delivered?.push(message);
      this.get(message.envelope.to).receive(message);
    });
    this.env = {
      ...{ options, queue, network, coverage: new Coverage(), directoryPrefix: '' },
      checker: new InvariantChecker(() => this.nowMs, 0, undefined),
      now: () => this.nowMs,
      getPeerData: id => this.get(id).peerData,
      ...{ misroute: () => undefined, powerLost: () => undefined, trace: undefined },
      flushPromises: () => {
        this.#hasPendingPromises = true;
      },
      fail: violation => {
        this.#violation ??= violation;
      },
    };
    this.servers = ids.map((_, index) => new SimulatedServer(index, ids, this.env));
    this.env.checker.setServers(this.servers);
  }

  /** Creates the servers without starting them. */
  static create(shape: ClusterShape): SimulatedCluster {
    return new SimulatedCluster(buildOptions(shape));
  }

  /** Starts the servers within one second, and runs until all of them have applied an entry. */
  static async start(
    shape: ClusterShape,
    prepare?: (cluster: SimulatedCluster) => void,
  ): Promise<SimulatedCluster> {
    const cluster = SimulatedCluster.create(shape);
    prepare?.(cluster);
    for (const [index, server] of cluster.servers.entries()) {
      cluster.env.queue.push((index * 618) % 1000, () => server.start());
    }
    await cluster.run(1000);
    if (!(await cluster.run(10_000, () => cluster.isConverged)))
      throw new Error('no cluster formed');
    return cluster;
  }

  get(id: string): SimulatedServer {
    return this.servers[Number(id.slice(1))] as SimulatedServer;
  }

  get replicas(): Replica[] {
    return this.servers.flatMap(({ replica }) => replica ?? []);
  }

  get leader(): Replica {
    return this.servers.find(({ isLeader }) => isLeader)?.replica as Replica;
  }

  /** Whether every running server has applied all committed entries. */
  get isConverged(): boolean {
    const { committedCount } = this.env.checker;
    const hasApplied = ({ replica, appliedIndex }: SimulatedServer): boolean =>
      replica === undefined || appliedIndex === committedCount;
    return committedCount > 0 && this.servers.every(hasApplied);
  }

  /** The most followers that one server feeds. */
  get fanOut(): number {
    return Math.max(...this.replicas.map(({ pullers }) => pullers.size));
  }

  /** The most hops between the leader and a follower. */
  get depth(): number {
    return Math.max(...this.replicas.map(({ pulling }) => pulling.stream?.path.length ?? 0));
  }

  /** Runs for `durationMs` or until `isDone`, and returns `isDone`. Throws on a violation. */
  async run(durationMs: number, isDone = (): boolean => false): Promise<boolean> {
    const endMs = this.nowMs + durationMs;
    while (this.nowMs < endMs && !isDone()) {
      const event = this.env.queue.pop();
      if (event === undefined) break;
      this.nowMs = Math.max(this.nowMs, event.atMs);
      event.run();
      if (this.#hasPendingPromises) await yieldToEventLoop();
      this.#hasPendingPromises = false;
      if (this.#violation !== undefined) throw new Error(this.#violation);
    }
    return isDone();
  }

  /** Like `run`, but returns the messages that were delivered. */
  async record(durationMs: number, isDone?: () => boolean): Promise<Message[]> {
    const messages: Message[] = [];
    this.#delivered = messages;
    await this.run(durationMs, isDone);
    this.#delivered = undefined;
    return messages;
  }

  /** Pauses the servers `count` times for `pauseMs`, with a few milliseconds of work in between. */
  async overload(count: number, pauseMs: number, servers = this.servers): Promise<void> {
    for (let pause = 0; pause < count; pause += 1) {
      for (const server of servers) server.pause();
      await this.#runExactly(pauseMs);
      for (const server of servers) server.resume();
      await this.#runExactly(5);
    }
  }

  async #runExactly(durationMs: number): Promise<void> {
    this.env.queue.push(this.nowMs + durationMs, () => undefined);
    await this.run(durationMs);
  }

  startClient(): SimulatedClient {
    const client = new SimulatedClient(0, this.servers, this.env);
    client.start();
    return client;
  }

  cut(a: NodeId, b: NodeId): void {
    this.env.network.block(a, b);
    this.env.network.block(b, a);
  }

  heal(a: NodeId, b: NodeId): void {
    this.env.network.unblock(a, b);
    this.env.network.unblock(b, a);
  }

  /** Returns the idle traffic per follower and second, over `seconds`. */
  async measureTraffic(
    seconds: number,
  ): Promise<{ messages: number; facts: number; peersMax: number }> {
    const { id } = this.leader.identity;
    const sent = (await this.record(seconds * 1000)).filter(({ envelope }) => envelope.from !== id);
    const receivers = new Map(this.servers.map(server => [server.id, new Set<NodeId>()]));
    for (const { envelope } of sent) receivers.get(envelope.from)?.add(envelope.to);
    const followerSeconds = (this.servers.length - 1) * seconds;
    return {
      messages: sent.length / followerSeconds,
      facts: sent.reduce((sum, { envelope }) => sum + envelope.facts.length, 0) / followerSeconds,
      peersMax: Math.max(...[...receivers.values()].map(({ size }) => size)),
    };
  }
}
