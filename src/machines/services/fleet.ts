import { encodeUtf8, truncateUtf8 } from '../../common/codec/byte-string.ts';
import type { PersistentMap } from '../../common/collections/persistent-map.ts';
import type { ApplyPoint } from '../contract/draft.ts';
import type { DesiredUnit, FleetView } from './fleet-view.ts';
import { hasSameServices, type Instance, mayBeRunning } from './instance.ts';
import { generateInstanceName } from './instance-names.ts';
import type { ServiceNode } from './node.ts';
import {
  adjustUsage,
  emptyUsage,
  type NodeUsage,
  type PlacementRestriction,
  type PlacementResult,
  scoreNodes,
  spreadsReplicas,
  unitKey,
} from './scheduling/placement.ts';
import { getRestriction } from './scheduling/scheduling-rules.ts';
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
import type { Update } from './updates/record.ts';
import { VolumeTable } from './volumes/volume-table.ts';
import { getWording } from './wording.ts';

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
export class Fleet implements FleetView {
  readonly volumes: VolumeTable;
  progress: ServicesState['progress'];
  images: ServicesState['images'];
  readonly at: Pick<ApplyPoint, 'nowMs' | 'wallMs' | 'term'>;
  readonly level: number;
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
  /** The instances in `#obsoleteIds` that may be running. Some may have stopped since. */
  readonly #runningObsolete = new Map<string, readonly Instance[]>();
  #cachedInstances: readonly Instance[] | undefined;

  constructor(
    state: ServicesState,
    at: Pick<ApplyPoint, 'nowMs' | 'wallMs' | 'term'>,
    nextToken: () => number,
    level: number,
  ) {
    this.level = level;
    this.at = at;
    this.#state = state;
    this.volumes = new VolumeTable(state);
    this.progress = state.progress;
    this.images = state.images;
    this.#nextToken = nextToken;
  }

  /** Returns the updated state. */
  finish(): ServicesState {
    return {
      ...this.#state,
      ...this.volumes.state,
      progress: this.progress,
      images: this.images,
      changes: this.#state.changes + Number(this.volumes.hasChanged),
      nextDueMs: earliestDueMs(this.instances()),
    };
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
    this.#runningObsolete.delete(name);
  }

  update(deployment: string): Update | undefined {
    return this.#state.updates.get(deployment);
  }

  updates(): readonly Update[] {
    return this.#state.updates.values();
  }

  setUpdate(deployment: string, update: Update | undefined): void {
    const { updates } = this.#state;
    this.touched.add(deployment);
    const changed = update ? updates.with(deployment, update) : updates.without(deployment);
    this.#state = { ...this.#state, updates: changed };
  }

  /**
   * Finds an instance of an outdated service grouping that may still run one of the given services.
   * Starting a new instance before it stops would run that service twice on the same volume.
   */
  findConflictingInstance({ deployment, unit }: DesiredUnit): Instance | undefined {
    const sharesService = ({ services }: Instance): boolean =>
      services.some(service => unit.services.includes(service));
    for (const candidate of this.#listRunningObsolete(deployment)) {
      const instance = sharesService(candidate) ? this.instance(candidate.id) : undefined;
      // `isObsolete` searches the plan, so it comes last.
      if (instance && mayBeRunning(instance) && this.isObsolete(instance)) return instance;
    }
    return undefined;
  }

  #listRunningObsolete(name: string): readonly Instance[] {
    const instances =
      this.#runningObsolete.get(name) ??
      this.#listObsolete(name)
        .flatMap(id => this.instance(id) ?? [])
        .filter(mayBeRunning);
    this.#runningObsolete.set(name, instances);
    return instances;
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
    const isStillListed =
      previousInstance === undefined ||
      !mayBeRunning(instance) ||
      (mayBeRunning(previousInstance) && previousInstance.services === instance.services);
    if (!isStillListed) this.#runningObsolete.delete(instance.deployment);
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
      deployment,
      unit: unit.name,
      replica,
      version,
      services: unit.services,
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
    const restriction = getRestriction(this, desiredUnit, replica);
    const score = (isCandidate: (node: string) => boolean): PlacementResult =>
      this.scoreCandidates(desiredUnit, replica, isCandidate, restriction);
    if (only !== undefined) return score(node => node === only);
    if (excludes !== undefined) return score(node => node !== excludes);
    if (prefers !== undefined || avoids !== undefined) {
      const placement = score(
        node => (node === prefers || avoids !== undefined) && node !== avoids,
      );
      if (placement.bestNode !== undefined) return placement;
    }
    return score(() => true);
  }

  /** Records a placement decision in the bounded history. */
  recordDecision(
    { deployment, unit, id }: Pick<Instance, 'deployment' | 'unit' | 'id'>,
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

  scoreCandidates(
    desiredUnit: DesiredUnit,
    replica: number,
    isCandidate: (node: string) => boolean,
    restriction: PlacementRestriction = {},
  ): PlacementResult {
    const usageByNode = this.#getUsage();
    const getUsage = (node: string): NodeUsage => usageByNode.get(node) ?? emptyUsage();
    const wording = getWording(this.level);
    const spreads = spreadsReplicas(this.level, this.policy.weights);
    const request = { ...desiredUnit, ...restriction, replica, isCandidate, wording, spreads };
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

/** Drops the oldest entry if the map has more than `max` entries. */
function trimOldest<Value extends object>(history: PersistentMap<Value>, max: number) {
  const [[oldestKey] = ['']] = history.size > max ? history.entries() : [];
  return history.without(oldestKey);
}

export const desiredUnitKey = ({ deployment, unit }: DesiredUnit): string =>
  unitKey({ deployment, unit: unit.name });
