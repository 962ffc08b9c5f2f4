import { encodeUtf8, truncateUtf8 } from '../../common/codec/byte-string.ts';
import type { PersistentMap } from '../../common/collections/persistent-map.ts';
import type { ApplyPoint } from '../contract/draft.ts';
import { hasSameServices, type Instance, mayBeRunning, messageMaxBytes } from './instance.ts';
import { generateInstanceName } from './instance-names.ts';
import type { ServiceNode } from './node.ts';
import {
  adjustUsage,
  emptyUsage,
  type NodeScore,
  type NodeUsage,
  type PlacementResult,
  scoreNodes,
  unitKey,
} from './placement.ts';
import {
  type Decision,
  type Deployment,
  decisionHistoryMax,
  earliestDueMs,
  leaderHistoryMax,
  reasonMaxBytes,
  type ServicesState,
  toSortableKey,
} from './state.ts';
import type { Unit } from './unit.ts';

/**
 * The desired specification and version of a unit: a group of services that run together on one
 * node.
 */
export type DesiredUnit = {
  readonly deployment: string;
  readonly unit: Unit;
  readonly version: number;
};

/** Preferences and restrictions for placing an instance. */
export type PlacementHints = {
  /** Use this node if possible. */
  readonly prefers?: string | undefined;
  /** Avoid this node if possible. */
  readonly avoids?: string | undefined;
  /** Place the instance only on this node. */
  readonly only?: string | undefined;
  /** Never use this node. */
  readonly excludes?: string | undefined;
  /** An instance that will stop before the new one starts, so its resources count as free. */
  readonly after?: Instance | undefined;
};

/** A working copy of the services state (deployments, instances and nodes) for one operation. */
export class Fleet {
  readonly at: Pick<ApplyPoint, 'nowMs' | 'wallMs' | 'term'>;
  readonly #nextToken: () => number;
  #state: ServicesState;
  /** The placement decisions made through this object, in order. */
  readonly decisions: Decision[] = [];
  /** Deployments whose plan or instances have changed. */
  readonly touched = new Set<string>();
  /** Resource usage per node, computed lazily and then updated incrementally. */
  #usageByNode: Map<string, NodeUsage> | undefined;
  /** Maps an instance ID to its replacement's ID. Computed lazily, then updated incrementally. */
  #replacementIds: Map<string, string> | undefined;
  /** IDs of obsolete instances by deployment, computed lazily. See `isObsolete`. */
  readonly #obsoleteIds = new Map<string, readonly string[]>();
  #cachedInstances: readonly Instance[] | undefined;

  constructor(
    state: ServicesState,
    at: Pick<ApplyPoint, 'nowMs' | 'wallMs' | 'term'>,
    nextToken: () => number,
  ) {
    this.at = at;
    this.#state = state;
    this.#nextToken = nextToken;
  }

  /** Returns the updated state. */
  finish(): ServicesState {
    return { ...this.#state, nextDueMs: earliestDueMs(this.instances()) };
  }

  get policy(): ServicesState['policy'] {
    return this.#state.policy;
  }

  deployment(name: string): Deployment | undefined {
    return this.#state.deployments.get(name);
  }

  deployments(): Deployment[] {
    return Array.from(this.#state.deployments.entries(), ([, deployment]) => deployment);
  }

  instance(id: string): Instance | undefined {
    return this.#state.instances.get(id);
  }

  /** Returns all instances in ID order. */
  instances(): readonly Instance[] {
    this.#cachedInstances ??= Array.from(
      this.#state.instances.entries(),
      ([, instance]) => instance,
    );
    return this.#cachedInstances;
  }

  node(name: string): ServiceNode | undefined {
    return this.#state.nodes.get(name);
  }

  nodes(): ServiceNode[] {
    return Array.from(this.#state.nodes.entries(), ([, node]) => node);
  }

  setDeployment(name: string, deployment: Deployment | undefined): void {
    const { deployments } = this.#state;
    this.touched.add(name);
    const updatedDeployments =
      deployment === undefined ? deployments.without(name) : deployments.with(name, deployment);
    this.#state = { ...this.#state, deployments: updatedDeployments };
    this.#obsoleteIds.delete(name);
  }

  /**
   * Finds an instance of an outdated service grouping that may still run one of the given services.
   * Starting a new instance before it stops would run that service twice on the same volume.
   */
  findConflictingInstance({ deployment, unit }: DesiredUnit): Instance | undefined {
    const obsoleteInstances = this.#listObsolete(deployment).map(id => this.instance(id));
    return obsoleteInstances.find(instance => {
      if (instance === undefined || !mayBeRunning(instance) || !this.isObsolete(instance))
        return false;
      return instance.services.some(service => unit.services.includes(service));
    });
  }

  #listObsolete(name: string): readonly string[] {
    const cachedIds = this.#obsoleteIds.get(name);
    if (cachedIds !== undefined) return cachedIds;
    const deploymentInstances = this.instances().filter(({ deployment }) => deployment === name);
    const obsoleteIds = deploymentInstances
      .filter(instance => this.isObsolete(instance))
      .map(({ id }) => id);
    this.#obsoleteIds.set(name, obsoleteIds);
    return obsoleteIds;
  }

  /** Whether the deployment no longer has a unit (service group) with this instance's services. */
  isObsolete(instance: Instance): boolean {
    const plannedUnit = this.plannedFor(instance);
    return plannedUnit === undefined || !hasSameServices(instance, plannedUnit.unit);
  }

  setNode(node: ServiceNode): void {
    this.#state = { ...this.#state, nodes: this.#state.nodes.with(node.name, node) };
    // Recount usage, because the node's reported load may now include recently placed instances.
    this.#usageByNode = undefined;
  }

  removeNode(name: string): void {
    this.#state = { ...this.#state, nodes: this.#state.nodes.without(name) };
  }

  setPolicy(policy: ServicesState['policy']): void {
    this.#state = { ...this.#state, policy };
  }

  get balance(): ServicesState['balance'] {
    return this.#state.balance;
  }

  setBalance(balance: ServicesState['balance']): void {
    this.#state = { ...this.#state, balance };
  }

  nextToken(): number {
    return this.#nextToken();
  }

  /** Inserts or updates an instance. */
  set(instance: Instance): void {
    const previousInstance = this.instance(instance.id);
    const hasStateChanged = previousInstance?.state !== instance.state;
    const updatedInstance = hasStateChanged
      ? { ...instance, changedAtMs: this.at.wallMs }
      : instance;
    this.touched.add(instance.deployment);
    this.#adjustUsage(previousInstance, -1);
    this.#adjustUsage(updatedInstance, 1);
    if (previousInstance?.replaces !== undefined)
      this.#replacementIds?.delete(previousInstance.replaces);
    if (updatedInstance.replaces !== undefined)
      this.#replacementIds?.set(updatedInstance.replaces, updatedInstance.id);
    const instances = this.#state.instances.with(instance.id, updatedInstance);
    this.#cachedInstances = undefined;
    this.#state = { ...this.#state, instances, changes: this.#state.changes + 1 };
  }

  /** Removes an instance that has stopped. Its successor, if any, takes over the replica. */
  remove(instance: Instance): void {
    this.#adjustUsage(instance, -1);
    this.touched.add(instance.deployment);
    if (instance.replaces !== undefined) this.#replacementIds?.delete(instance.replaces);
    const instances = this.#state.instances.without(instance.id);
    this.#cachedInstances = undefined;
    this.#state = { ...this.#state, instances, changes: this.#state.changes + 1 };
    const successor = this.findSuccessor(instance);
    if (successor !== undefined) this.set({ ...successor, replaces: undefined });
  }

  /** Returns the instance that is replacing this one, if any. */
  findSuccessor({ id }: Instance): Instance | undefined {
    this.#replacementIds ??= new Map(
      this.instances().flatMap(instance =>
        instance.replaces === undefined ? [] : [[instance.replaces, instance.id]],
      ),
    );
    return this.instance(this.#replacementIds.get(id) ?? '');
  }

  /** Creates a pending instance for one replica, without storing or placing it. */
  createInstance(
    { deployment, unit, version }: DesiredUnit,
    replica: number,
    replaces?: Instance,
  ): Instance {
    const id = generateInstanceName(this.#nextToken(), name => this.instance(name) !== undefined);
    return {
      id,
      ...{ deployment, unit: unit.name, replica, version, services: unit.services },
      state: 'pending',
      node: undefined,
      epoch: 0,
      needs: unit.needs,
      prefers: undefined,
      dueAtMs: 0,
      replaces: replaces?.id,
      comesFrom: undefined,
      failures: 0,
      starts: 0,
      addresses: [],
      message: encodeUtf8(''),
      changedAtMs: this.at.wallMs,
    };
  }

  /** Scores the nodes for a replica without placing it. */
  scoreNodes(
    desiredUnit: DesiredUnit,
    replica: number,
    { after, ...hints }: PlacementHints = {},
  ): PlacementResult {
    this.#getUsage();
    this.#adjustUsage(after, -1);
    const placement = this.#scoreWithHints(desiredUnit, replica, hints);
    this.#adjustUsage(after, 1);
    return placement;
  }

  #scoreWithHints(
    desiredUnit: DesiredUnit,
    replica: number,
    { prefers, avoids, only, excludes }: Omit<PlacementHints, 'after'>,
  ): PlacementResult {
    if (only !== undefined)
      return this.#scoreCandidates(desiredUnit, replica, node => node === only);
    if (excludes !== undefined)
      return this.#scoreCandidates(desiredUnit, replica, node => node !== excludes);
    if (prefers !== undefined || avoids !== undefined) {
      const isPreferred = (node: string): boolean => node === prefers || avoids !== undefined;
      const placement = this.#scoreCandidates(
        desiredUnit,
        replica,
        node => isPreferred(node) && node !== avoids,
      );
      if (placement.best !== undefined) return placement;
    }
    return this.#scoreCandidates(desiredUnit, replica, () => true);
  }

  /** Assigns an idle instance to the best node, or leaves it pending with the reason. */
  place(
    desiredUnit: DesiredUnit,
    instance: Instance,
    reason: string,
    hints: PlacementHints = {},
  ): void {
    const conflictingInstance = this.findConflictingInstance(desiredUnit);
    const { scores, best: bestNode } =
      conflictingInstance === undefined
        ? this.scoreNodes(desiredUnit, instance.replica, hints)
        : { scores: [], best: undefined };
    const { id, message, comesFrom, starts } = instance;
    const sourceNode = instance.node ?? this.instance(instance.replaces ?? '')?.node ?? comesFrom;
    const { version, unit } = desiredUnit;
    const { needs, services } = unit;
    const idleInstance = {
      ...instance,
      version,
      services,
      needs,
      addresses: [],
      comesFrom: undefined,
    };
    if (bestNode === undefined) {
      const pendingMessage =
        conflictingInstance === undefined
          ? encodeMessage(formatRejections(scores))
          : conflictMessage;
      // Prefer the conflicting instance's node, which holds the volume.
      const followsVolume = unit.order === 'stopFirst' && instance.prefers === undefined;
      const prefers = followsVolume ? conflictingInstance?.node : instance.prefers;
      const isAlreadyRecorded =
        this.instance(id)?.state === 'pending' && message === pendingMessage;
      if (isAlreadyRecorded && instance.version === version) return;
      const pendingInstance = {
        ...idleInstance,
        node: undefined,
        prefers,
        dueAtMs: 0,
        message: pendingMessage,
      };
      this.set({ ...pendingInstance, state: 'pending' });
      this.recordDecision(instance, { from: sourceNode, to: undefined, why: reason, scores });
      return;
    }
    const epoch = this.#nextToken();
    const dueAtMs = this.at.nowMs + unit.startMaxMs;
    // Clear the message that explains why the instance was pending, but keep that of an earlier
    // failure.
    const retainedMessage = instance.state === 'pending' ? encodeUtf8('') : message;
    const placedInstance = {
      ...idleInstance,
      node: bestNode,
      epoch,
      message: retainedMessage,
      starts: starts + 1,
    };
    this.set({ ...placedInstance, state: 'starting', dueAtMs });
    this.recordDecision(instance, { from: sourceNode, to: bestNode, why: reason, scores });
  }

  /** Records a placement decision in the bounded history. */
  recordDecision(
    { deployment, unit, id }: Instance,
    details: Pick<Decision, 'from' | 'to' | 'why' | 'scores'>,
  ): void {
    const decisionNumber = this.#state.decided + 1;
    const { wallMs: atMs, term } = this.at;
    const reason = truncateUtf8(details.why, reasonMaxBytes);
    const { driver = '-' } = this.plannedFor({ deployment, unit })?.unit ?? {};
    const decision = {
      number: decisionNumber,
      atMs,
      term,
      deployment,
      unit,
      driver,
      instance: id,
      ...details,
      why: reason,
    };
    this.decisions.push(decision);
    const decisionHistory = this.#state.decisions.with(toSortableKey(decisionNumber), decision);
    this.#state = {
      ...this.#state,
      decisions: trimOldest(decisionHistory, decisionHistoryMax),
      decided: decisionNumber,
    };
  }

  /**
   * Returns the specification and version that the instance should run, or undefined if its
   * services were removed from the deployment.
   */
  plannedFor({ deployment, unit: name }: Pick<Instance, 'deployment' | 'unit'>) {
    const units = this.deployment(deployment)?.plan.units;
    return units?.find(({ unit }) => unit.name === name);
  }

  /** Records the leader of the current term. */
  setLeader(node: string): void {
    const { term } = this.at;
    if (this.#state.leaders.has(toSortableKey(term))) return;
    const leaders = this.#state.leaders.with(toSortableKey(term), { term, node });
    this.#state = { ...this.#state, leaders: trimOldest(leaders, leaderHistoryMax) };
  }

  #scoreCandidates(
    desiredUnit: DesiredUnit,
    replica: number,
    isCandidate: (node: string) => boolean,
  ): PlacementResult {
    const usageByNode = this.#getUsage();
    const getUsage = (node: string): NodeUsage => usageByNode.get(node) ?? emptyUsage();
    const request = { ...desiredUnit, replica, isCandidate };
    return scoreNodes(this.nodes(), getUsage, request, this.policy.weights);
  }

  #getUsage(): ReadonlyMap<string, NodeUsage> {
    if (this.#usageByNode === undefined) {
      this.#usageByNode = new Map(this.nodes().map(({ name }) => [name, emptyUsage()]));
      for (const instance of this.instances()) this.#adjustUsage(instance, 1);
    }
    return this.#usageByNode;
  }

  #adjustUsage(instance: Instance | undefined, sign: 1 | -1): void {
    if (instance?.node === undefined || !mayBeRunning(instance)) return;
    const node = this.node(instance.node);
    const nodeUsage = this.#usageByNode?.get(instance.node);
    if (node !== undefined && nodeUsage !== undefined) adjustUsage(nodeUsage, instance, node, sign);
  }
}

const conflictMessage = encodeUtf8('what ran its services before has to end first');

/** Drops the oldest entry if the map has more than `max` entries. */
function trimOldest<Value extends object>(history: PersistentMap<Value>, max: number) {
  const [[oldestKey] = ['']] = history.size > max ? history.entries() : [];
  return history.without(oldestKey);
}

/** Encodes an instance message, truncated to the size limit. */
export const encodeMessage = (text: string) => encodeUtf8(truncateUtf8(text, messageMaxBytes));

/** Explains why no node is eligible. The text is replicated state and must not be reworded. */
export const formatRejections = (scores: readonly NodeScore[]): string =>
  scores.length === 0
    ? 'no server runs services'
    : scores.map(({ node, why: reason }) => `${node}: ${reason}`).join('; ');

export const desiredUnitKey = ({ deployment, unit }: DesiredUnit): string =>
  unitKey({ deployment, unit: unit.name });
