import { encodeUtf8 } from '../../../common/codec/byte-string.ts';
import type { PersistentMap } from '../../../common/collections/persistent-map.ts';
import { type FleetView, getDesiredUnit } from '../../../machines/services/fleet-view.ts';
import type { DeploymentImages } from '../../../machines/services/images/pin.ts';
import type { Instance } from '../../../machines/services/instance.ts';
import { generateInstanceName } from '../../../machines/services/instance-names.ts';
import type { ServiceNode } from '../../../machines/services/node.ts';
import {
  emptyUsage,
  explainRejection,
  isExplainedBy,
  type PlacementRestriction,
  type PlacementResult,
  replicaKey,
  scoreNodes,
  spreadsReplicas,
  unitKey,
  waitForPreviousInstance,
} from '../../../machines/services/scheduling/placement.ts';
import { getRestriction } from '../../../machines/services/scheduling/scheduling-rules.ts';
import type {
  Balance,
  Deployment,
  DeploymentProgress,
  Policy,
} from '../../../machines/services/state.ts';
import type { Unit } from '../../../machines/services/unit.ts';
import type { Update } from '../../../machines/services/updates/record.ts';
import { type VolumeState, VolumeTable } from '../../../machines/services/volumes/volume-table.ts';
import { getWording, type Wording } from '../../../machines/services/wording.ts';
import type { ModelDraft } from '../model-draft.ts';

export type ServicesData = VolumeState & {
  readonly progress: PersistentMap<DeploymentProgress>;
  readonly images: PersistentMap<DeploymentImages>;
  readonly deployments: ReadonlyMap<string, Deployment>;
  readonly updates: ReadonlyMap<string, Update>;
  readonly instances: ReadonlyMap<string, Instance>;
  readonly nodes: ReadonlyMap<string, ServiceNode>;
  readonly policy: Policy;
  readonly balance: Balance;
};

export type DesiredUnit = {
  readonly deploymentName: string;
  readonly unit: Unit;
  readonly version: number;
};

const leavingStates: readonly Instance['state'][] = ['draining', 'stopping'];
const inactiveStates: readonly Instance['state'][] = ['pending', 'failed', 'stopped'];
export const isLeaving = ({ state }: Instance): boolean => leavingStates.includes(state);
export const isInactive = ({ state }: Instance): boolean => inactiveStates.includes(state);

/** Builds the message that explains, for each node, why the instance cannot be placed there. */
export const explainUnplaceable = (result: PlacementResult): Instance['message'] =>
  encodeUtf8(explainRejection(result));

const byName = (a: { name: string }, b: { name: string }): number => (a.name < b.name ? -1 : 1);

/** A mutable copy of the services state. `commit` writes it back to the draft. */
export class ServicesDraft {
  readonly deployments: Map<string, Deployment>;
  readonly nodes: Map<string, ServiceNode>;
  policy: Policy;
  balance: Balance;
  readonly draft: ModelDraft;
  /**
   * The state as the rules for volumes, dependencies and updates see it. The model shares them with
   * the state machine, and the placement checker and the simulated disks judge their results.
   */
  readonly view: FleetView;
  readonly wording: Wording;
  readonly #instances: Map<string, Instance>;
  readonly #updates: Map<string, Update>;

  constructor(draft: ModelDraft) {
    const data = draft.get<ServicesData>('services');
    const { deployments, instances, nodes, policy, balance } = data;
    this.view = {
      volumes: new VolumeTable(data),
      progress: data.progress,
      images: data.images,
      level: draft.at.level,
      at: draft.at,
      nextToken: () => draft.nextToken(),
      deployment: name => this.deployments.get(name),
      deployments: () => [...this.deployments.values()].sort(byName),
      setDeployment: (name, deployment) => this.deployments.set(name, deployment),
      update: name => this.#updates.get(name),
      updates: () =>
        [...this.#updates.values()].sort((a, b) => (a.deployment < b.deployment ? -1 : 1)),
      setUpdate: (name, update) =>
        update === undefined ? this.#updates.delete(name) : this.#updates.set(name, update),
      node: name => this.nodes.get(name),
      nodes: () => [...this.nodes.values()].sort(byName),
      instance: id => this.get(id),
      instances: () => this.instances,
      set: instance => this.put(instance),
      scoreCandidates: ({ deployment, ...planned }, replica, isCandidate) =>
        this.chooseNode({ deploymentName: deployment, ...planned }, replica, isCandidate, {
          restriction: {},
        }),
      recordDecision: () => undefined,
    };
    this.draft = draft;
    this.wording = getWording(this.view.level);
    this.#updates = new Map(data.updates);
    this.deployments = new Map(deployments);
    this.#instances = new Map(instances);
    this.nodes = new Map(nodes);
    this.policy = policy;
    this.balance = balance;
  }

  commit(): void {
    const { deployments, nodes, policy, balance } = this;
    this.draft.change<ServicesData>('services', {
      deployments,
      nodes,
      policy,
      balance,
      ...this.view.volumes.state,
      progress: this.view.progress,
      images: this.view.images,
      instances: this.#instances,
      updates: this.#updates,
    });
  }

  /** Resets the failure backoff of the matching instances after the desired state changes. */
  resetBackoff(matches: (instance: Instance) => boolean): void {
    for (const instance of this.instances) {
      if (!matches(instance)) continue;
      const message = encodeUtf8('');
      if (instance.state === 'healthy') this.put({ ...instance, dueAtMs: 0, failures: 0, message });
      if (instance.state === 'unhealthy') this.put({ ...instance, failures: 0 });
    }
  }

  /** All instances, sorted by ID. */
  get instances(): readonly Instance[] {
    return [...this.#instances.values()].sort((a, b) => (a.id < b.id ? -1 : 1));
  }

  get(id: string | undefined): Instance | undefined {
    return this.#instances.get(id ?? '');
  }

  put(instance: Instance): void {
    const stateChanged = this.get(instance.id)?.state !== instance.state;
    const changedAtMs = stateChanged ? this.draft.at.wallMs : instance.changedAtMs;
    this.#instances.set(instance.id, { ...instance, changedAtMs });
  }

  drop({ id }: Instance): void {
    this.#instances.delete(id);
    for (const other of this.instances) {
      if (other.replaces === id) this.put({ ...other, replaces: undefined });
    }
  }

  findDesired(subject: Pick<Instance, 'deployment' | 'unit' | 'replica'>): DesiredUnit | undefined {
    const desired = getDesiredUnit(this.view, subject);
    return desired && { ...desired, deploymentName: desired.deployment };
  }

  createInstance({ deploymentName, unit, version }: DesiredUnit, replica: number): Instance {
    const id = generateInstanceName(this.draft.nextToken(), name => this.#instances.has(name));
    return {
      id,
      deployment: deploymentName,
      unit: unit.name,
      replica,
      version,
      needs: unit.needs,
      services: unit.services,
      state: 'pending',
      node: undefined,
      epoch: 0,
      prefers: undefined,
      dueAtMs: 0,
      replaces: undefined,
      comesFrom: undefined,
      failures: 0,
      starts: 0,
      addresses: [],
      message: encodeUtf8(''),
      changedAtMs: this.draft.at.wallMs,
    };
  }

  /** Scores the candidate nodes for a group of services. Returns all scores and the best node. */
  chooseNode(
    { deploymentName: deployment, unit, version }: DesiredUnit,
    replica: number,
    isCandidate: (node: string) => boolean,
    {
      excludedInstance,
      restriction = getRestriction(this.view, { deployment, unit, version }, replica),
    }: { readonly excludedInstance?: Instance; readonly restriction?: PlacementRestriction } = {},
  ): PlacementResult {
    const nodes = this.view.nodes();
    const countUsage = (name: string) => {
      const usage = emptyUsage();
      const reportedEpoch = this.nodes.get(name)?.standing?.shownEpoch ?? 0;
      const active = this.instances.filter(
        instance =>
          instance.node === name && !isInactive(instance) && instance.id !== excludedInstance?.id,
      );
      for (const instance of active) {
        usage.cpuMille += instance.needs.cpuMille;
        usage.memoryMib += instance.needs.memoryMib;
        if (isLeaving(instance)) continue;
        if (instance.epoch > reportedEpoch) usage.recent += 1;
        for (const key of [unitKey(instance), replicaKey(instance)])
          usage.units.set(key, (usage.units.get(key) ?? 0) + 1);
      }
      return usage;
    };
    const spreads = spreadsReplicas(this.view.level, this.policy.weights);
    return scoreNodes(
      nodes,
      countUsage,
      { ...restriction, deployment, unit, replica, isCandidate, spreads, wording: this.wording },
      this.policy.weights,
    );
  }

  /** Whether the instance's group of services was removed from its deployment or has changed. */
  isRegrouped(instance: Instance): boolean {
    const desiredServices = this.findDesired(instance)?.unit.services ?? [];
    return (
      new Set([...desiredServices, ...instance.services]).size !== desiredServices.length ||
      desiredServices.length !== instance.services.length
    );
  }

  /**
   * Returns an instance that still runs one of these services as part of an earlier grouping. It
   * must stop before the new group may start.
   */
  findBlocker({ deploymentName, unit }: DesiredUnit): Instance | undefined {
    return this.instances
      .filter(
        instance =>
          instance.deployment === deploymentName &&
          !isInactive(instance) &&
          this.isRegrouped(instance),
      )
      .find(instance => instance.services.some(service => unit.services.includes(service)));
  }

  /** Places an instance, trying each node filter in order. It stays pending if no node fits. */
  place(
    desiredUnit: DesiredUnit,
    instance: Instance,
    ...filters: readonly ((node: string) => boolean)[]
  ): Instance {
    let nodeChoice = this.chooseNode(desiredUnit, instance.replica, filters[0] ?? (() => true));
    for (const filter of filters.slice(1)) {
      if (nodeChoice.bestNode === undefined)
        nodeChoice = this.chooseNode(desiredUnit, instance.replica, filter);
    }
    const blockingInstance = this.findBlocker(desiredUnit);
    if (blockingInstance !== undefined) nodeChoice = waitForPreviousInstance(this.wording);
    const { version, unit } = desiredUnit;
    const placedInstance = {
      ...instance,
      version,
      needs: unit.needs,
      addresses: [],
      node: nodeChoice.bestNode,
      services: unit.services,
      comesFrom: undefined,
    };
    if (nodeChoice.bestNode === undefined) {
      const isUnchanged =
        this.get(instance.id)?.state === 'pending' &&
        instance.version === version &&
        isExplainedBy(instance.message, nodeChoice);
      const message = isUnchanged ? instance.message : explainUnplaceable(nodeChoice);
      const isBoundToNode = unit.order === 'stopFirst' && instance.prefers === undefined;
      const preferredNode = isBoundToNode ? blockingInstance?.node : instance.prefers;
      this.put({
        ...placedInstance,
        state: 'pending',
        dueAtMs: 0,
        message,
        prefers: preferredNode,
      });
    } else {
      const epoch = this.draft.nextToken();
      const dueAtMs = this.draft.at.nowMs + unit.startMaxMs;
      const message = instance.state === 'pending' ? encodeUtf8('') : instance.message;
      const starts = instance.starts + 1;
      this.put({ ...placedInstance, state: 'starting', epoch, dueAtMs, starts, message });
    }
    return placedInstance;
  }
}
