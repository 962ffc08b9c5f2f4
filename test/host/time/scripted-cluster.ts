import assert from 'node:assert/strict';
import { setImmediate as flushPromises } from 'node:timers/promises';
import type { NodeId } from '../../../src/common/types.ts';
import { encodeCommand } from '../../../src/machines/runtime/command.ts';
import type { Operation } from '../../../src/machines/runtime/registry.ts';
import type { ReplicatedState } from '../../../src/machines/runtime/replicated-state.ts';
import { InvariantChecker } from '../../../src/simulation/checkers/invariant-checker.ts';
import type { Environment } from '../../../src/simulation/cluster/environment.ts';
import type { SimulatedProcess } from '../../../src/simulation/cluster/process.ts';
import { SimulatedServer } from '../../../src/simulation/cluster/server.ts';
import { Coverage } from '../../../src/simulation/core/coverage.ts';
import { EventQueue } from '../../../src/simulation/core/event-queue.ts';
import { Network } from '../../../src/simulation/core/network.ts';
import type { SimulationOptions } from '../../../src/simulation/core/options.ts';
import { Random } from '../../../src/simulation/core/random.ts';
import { chooseBaseOptions } from '../../../src/simulation/options-for-seed.ts';

const createOptions = (serverCount: number, electionTimeoutMs: number): SimulationOptions => ({
  ...chooseBaseOptions(1, new Random(1)),
  ...{ serverCount, nonVoterCount: 0, spareCount: 0, faultKinds: [], upgradesAtMs: [] },
  ...{ hasUnequalLeases: false, clockDrift: 0 },
  ...{ snapshotInterval: 0, compactionKeeps: undefined, machines: [] },
  timings: { heartbeatIntervalMs: 100, electionTimeoutMs, leaseMs: 1000, clockDriftMax: 0.1 },
  network: { delayMs: 1, jitterMs: 1, loss: 0, duplication: 0, isOrdered: true },
  disk: { latencyMs: 1, jitterMs: 1 },
});

/** Simulated servers with default timings and all checkers, but no random faults or clients. */
export class ScriptedCluster {
  readonly servers: readonly SimulatedServer[];
  nowMs = 0;
  readonly #queue = new EventQueue();
  #hasPromises = false;

  private constructor(options: SimulationOptions) {
    const ids = Array.from({ length: options.serverCount }, (_, index) => `n${index}` as NodeId);
    const find = (id: NodeId) => this.servers.find(server => server.id === id);
    const env: Environment = {
      ...{ options, queue: this.#queue, coverage: new Coverage(), directoryPrefix: '' },
      network: new Network(options, this.#queue, sent => find(sent.envelope.to)?.receive(sent)),
      checker: new InvariantChecker(() => this.nowMs, 0, []),
      now: () => this.nowMs,
      misroute: () => undefined,
      getPeerData: id => find(id)?.peerData,
      powerLost: () => undefined,
      flushPromises: () => {
        this.#hasPromises = true;
      },
      fail: violation => assert.fail(violation),
      trace: undefined,
      applied: undefined,
    };
    this.servers = ids.map((_, index) => new SimulatedServer(index, ids, env));
    env.checker.setServers(this.servers);
  }

  /** Returns a cluster that has a leader and the highest feature level. */
  static async start(serverCount = 3, electionTimeoutMs = 1000): Promise<ScriptedCluster> {
    const cluster = new ScriptedCluster(createOptions(serverCount, electionTimeoutMs));
    for (const server of cluster.servers) server.start();
    await cluster.wait(8 * electionTimeoutMs);
    return cluster;
  }

  get leader(): SimulatedServer {
    const leader = this.servers.find(({ isLeader }) => isLeader);
    assert.ok(leader !== undefined, 'the cluster has no leader');
    return leader;
  }

  get process(): SimulatedProcess {
    assert.ok(this.leader.process !== undefined);
    return this.leader.process;
  }

  /** The leader's state. */
  get state(): ReplicatedState {
    return this.process.host.applyLoop.state;
  }

  /** The leader's wall clock. */
  get wallMs(): number {
    return this.process.host.host.wallNow();
  }

  /** Proposes operations on the leader, or after its pause. */
  send(...operations: Operation[]): void {
    const { process } = this;
    const command = encodeCommand({ type: 'tick', idempotencyMaxBytes: undefined, operations });
    process.runIfAlive(() => process.host.requests.propose([command], () => undefined));
  }

  /** Proposes operations and waits for them to be applied. */
  async write(...operations: Operation[]): Promise<void> {
    this.send(...operations);
    await this.wait(20);
  }

  /** Runs a callback at an interval from now on. */
  every(intervalMs: number, run: () => void): void {
    this.#queue.push(this.nowMs + intervalMs, () => {
      run();
      this.every(intervalMs, run);
    });
  }

  /** Pauses the leader's process. Its clocks keep running. */
  stall(durationMs: number): void {
    const { leader } = this;
    leader.pause();
    this.#queue.push(this.nowMs + durationMs, () => leader.resume());
  }

  /** Lets time pass until the condition holds, at most `durationMs`. Returns the time passed. */
  async wait(durationMs: number, isDone = (): boolean => false): Promise<number> {
    const startMs = this.nowMs;
    let isOver = false;
    this.#queue.push(startMs + durationMs, () => {
      isOver = true;
    });
    while (!isOver && !isDone()) {
      const event = this.#queue.pop();
      this.nowMs = Math.max(this.nowMs, event?.atMs ?? 0);
      event?.run();
      if (!this.#hasPromises) continue;
      this.#hasPromises = false;
      await flushPromises();
    }
    return this.nowMs - startMs;
  }
}
