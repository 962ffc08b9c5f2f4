import assert from 'node:assert/strict';
import type { MonotonicMs } from '../../../src/consensus/state/types.ts';
import { listWaitConditions } from '../../../src/server/stateful-set/pod-conditions.ts';
import {
  countPodsForNewcomer,
  countPodsUpTo,
  isAwaitingBootstrap,
  mustAwaitRemoval,
  type Pods,
  planPodChanges,
} from '../../../src/server/stateful-set/pod-plan.ts';
import type { SimulatedServer } from '../../../src/simulation/cluster/server.ts';
import { Random } from '../../../src/simulation/core/random.ts';
import { SimulatedCluster } from '../scale/simulated-cluster.ts';

export const podsMax = 5;
const gracePeriodMs = 60_000;

/**
 * Plays Kubernetes for simulated servers, which take the shipped decisions of a pod. Every pod acts
 * at its own random times. The run fails if a second cluster ever forms.
 */
export class SimulatedStatefulSet {
  readonly cluster: SimulatedCluster;
  replicas: number;
  /** The pods that cannot run, as on a failed node. */
  readonly heldPods = new Set<string>();
  readonly claims = new Set<string>();
  readonly clusterIds = new Set<string>();
  readonly #killAtMs = new Map<string, number>();
  readonly #random: Random;

  constructor(replicas: number, seed = 1) {
    this.cluster = SimulatedCluster.create({ voters: podsMax, seed });
    this.replicas = replicas;
    this.#random = new Random(seed);
    for (const [ordinal, server] of this.cluster.servers.entries()) this.#schedule(ordinal, server);
  }

  get pods(): Pods {
    return { name: 'n', separator: '', address: 'n{ordinal}:1', replicas: this.replicas };
  }

  /** Whether exactly the wanted pods run, and each is a voter that has applied every entry. */
  get isSettled(): boolean {
    const { servers, leader, isConverged } = this.cluster;
    const members = leader?.config?.members ?? [];
    const isRight = ({ id, directoryId, replica }: SimulatedServer, ordinal: number): boolean => {
      const member = members.find(other => other.id === id);
      if (ordinal >= this.replicas) return member === undefined && replica === undefined;
      const isVoter = member?.directoryId === directoryId && member.isVoter && !member.isLeaving;
      return isVoter && replica !== undefined;
    };
    return isConverged && servers.every(isRight);
  }

  async settle(replicas = this.replicas, timeoutMs = 30_000): Promise<void> {
    this.replicas = replicas;
    const isSettled = await this.cluster.run(timeoutMs, () => this.isSettled);
    assert(isSettled, `the members did not follow ${replicas} replicas`);
  }

  async stop(): Promise<void> {
    this.replicas = 0;
    assert(await this.cluster.run(5000, () => this.cluster.replicas.length === 0));
  }

  hold(id: string): void {
    this.heldPods.add(id);
    this.cluster.get(id).crash(false);
  }

  listConditions(id: string) {
    const view = this.cluster.get(id).process?.host.host.view();
    return view === undefined ? [] : listWaitConditions(this.pods, view);
  }

  #schedule(ordinal: number, server: SimulatedServer): void {
    const { env, nowMs } = this.cluster;
    env.queue.push(nowMs + this.#random.between(200, 1500), () => {
      if (server.process === undefined) this.#start(ordinal, server);
      else this.#poll(ordinal, server);
      for (const { config } of this.cluster.replicas)
        if (config?.clusterId !== undefined) this.clusterIds.add(config.clusterId);
      if (this.clusterIds.size > 1) env.fail('a second cluster has formed');
      this.#schedule(ordinal, server);
    });
  }

  #start(ordinal: number, server: SimulatedServer): void {
    const { id, storedMembers } = server;
    this.#killAtMs.delete(id);
    if (ordinal >= this.replicas || this.heldPods.has(id)) return;
    this.claims.add(id);
    const count =
      storedMembers === undefined
        ? countPodsForNewcomer(this.pods, id, [...this.claims])
        : countPodsUpTo(this.pods, [id, ...storedMembers.map(member => member.id)]);
    server.start(this.cluster.servers.slice(0, count).map(other => other.id));
  }

  #poll(ordinal: number, server: SimulatedServer): void {
    const { id, process } = server;
    const { nowMs } = this.cluster;
    const { host } = process?.host ?? assert.fail();
    const view = host.view();
    if (ordinal >= this.replicas && !this.#killAtMs.has(id))
      this.#killAtMs.set(id, nowMs + gracePeriodMs);
    const killAtMs = this.#killAtMs.get(id);
    const isEnding =
      killAtMs !== undefined && (nowMs >= killAtMs || !mustAwaitRemoval(this.pods, view));
    const isListOutdated =
      isAwaitingBootstrap(view) &&
      countPodsForNewcomer(this.pods, id, [...this.claims]) !== view.identity.listedServers.length;
    const changes = planPodChanges(this.pods, view, host.now() as MonotonicMs, true);
    if (isEnding || isListOutdated) server.crash(true);
    else if (changes.length > 0) server.changeMembers(changes);
  }
}
