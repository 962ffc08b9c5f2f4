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
  numberKey,
  reasonMaxBytes,
  type ServicesState,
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
  #successors: Map<string, string> | undefined;
  /** IDs of obsolete instances by deployment, computed lazily. See `isObsolete`. */
  readonly #obsolete = new Map<string, readonly string[]>();
  #all: readonly Instance[] | undefined;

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
    this.#all ??= Array.from(this.#state.instances.entries(), ([, instance]) => instance);
    return this.#all;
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
    const changed =
      deployment === undefined ? deployments.without(name) : deployments.with(name, deployment);
    this.#state = { ...this.#state, deployments: changed };
    this.#obsolete.delete(name);
  }

  /**
   * Finds an instance of an outdated service grouping that may still run one of the given services.
   * Starting a new instance before it stops would run that service twice on the same volume.
   */
  findConflictingInstance({ deployment, unit }: DesiredUnit): Instance | undefined {
    const all = this.#listObsolete(deployment).map(id => this.instance(id));
    return all.find(instance => {
      if (instance === undefined || !mayBeRunning(instance) || !this.isObsolete(instance))
        return false;
      return instance.services.some(service => unit.services.includes(service));
    });
  }

  #listObsolete(name: string): readonly string[] {
    const existing = this.#obsolete.get(name);
    if (existing !== undefined) return existing;
    const members = this.instances().filter(({ deployment }) => deployment === name);
    const found = members.filter(instance => this.isObsolete(instance)).map(({ id }) => id);
    this.#obsolete.set(name, found);
    return found;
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
    const before = this.instance(instance.id);
    const hasStateChanged = before?.state !== instance.state;
    const changed = hasStateChanged ? { ...instance, changedAtMs: this.at.wallMs } : instance;
    this.touched.add(instance.deployment);
    this.#adjustUsage(before, -1);
    this.#adjustUsage(changed, 1);
    if (before?.replaces !== undefined) this.#successors?.delete(before.replaces);
    if (changed.replaces !== undefined) this.#successors?.set(changed.replaces, changed.id);
    const instances = this.#state.instances.with(instance.id, changed);
    this.#all = undefined;
    this.#state = { ...this.#state, instances, changes: this.#state.changes + 1 };
  }

  /** Removes an instance that has stopped. Its successor, if any, takes over the replica. */
  remove(instance: Instance): void {
    this.#adjustUsage(instance, -1);
    this.touched.add(instance.deployment);
    if (instance.replaces !== undefined) this.#successors?.delete(instance.replaces);
    const instances = this.#state.instances.without(instance.id);
    this.#all = undefined;
    this.#state = { ...this.#state, instances, changes: this.#state.changes + 1 };
    const successor = this.findSuccessor(instance);
    if (successor !== undefined) this.set({ ...successor, replaces: undefined });
  }

  /** Returns the instance that is replacing this one, if any. */
  findSuccessor({ id }: Instance): Instance | undefined {
    this.#successors ??= new Map(
      this.instances().flatMap(instance =>
        instance.replaces === undefined ? [] : [[instance.replaces, instance.id]],
      ),
    );
    return this.instance(this.#successors.get(id) ?? '');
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
    desired: DesiredUnit,
    replica: number,
    { after, ...hints }: PlacementHints = {},
  ): PlacementResult {
    this.#getUsage();
    this.#adjustUsage(after, -1);
    const found = this.#scoreWithHints(desired, replica, hints);
    this.#adjustUsage(after, 1);
    return found;
  }

  #scoreWithHints(
    desired: DesiredUnit,
    replica: number,
    { prefers, avoids, only, excludes }: Omit<PlacementHints, 'after'>,
  ): PlacementResult {
    if (only !== undefined) return this.#scoreCandidates(desired, replica, node => node === only);
    if (excludes !== undefined)
      return this.#scoreCandidates(desired, replica, node => node !== excludes);
    if (prefers !== undefined || avoids !== undefined) {
      const isPreferred = (node: string): boolean => node === prefers || avoids !== undefined;
      const found = this.#scoreCandidates(
        desired,
        replica,
        node => isPreferred(node) && node !== avoids,
      );
      if (found.best !== undefined) return found;
    }
    return this.#scoreCandidates(desired, replica, () => true);
  }

  /** Assigns an idle instance to the best node, or leaves it pending with the reason. */
  place(desired: DesiredUnit, instance: Instance, why: string, hints: PlacementHints = {}): void {
    const conflicting = this.findConflictingInstance(desired);
    const { scores, best } =
      conflicting === undefined
        ? this.scoreNodes(desired, instance.replica, hints)
        : { scores: [], best: undefined };
    const { id, message, comesFrom, starts } = instance;
    const from = instance.node ?? this.instance(instance.replaces ?? '')?.node ?? comesFrom;
    const { version, unit } = desired;
    const { needs, services } = unit;
    const idleInstance = {
      ...instance,
      version,
      services,
      needs,
      addresses: [],
      comesFrom: undefined,
    };
    if (best === undefined) {
      const reasons =
        conflicting === undefined ? encodeMessage(formatRejections(scores)) : conflictMessage;
      // Prefer the conflicting instance's node, which holds the volume.
      const followsVolume = unit.order === 'stopFirst' && instance.prefers === undefined;
      const prefers = followsVolume ? conflicting?.node : instance.prefers;
      const isAlreadyRecorded = this.instance(id)?.state === 'pending' && message === reasons;
      if (isAlreadyRecorded && instance.version === version) return;
      const pendingInstance = {
        ...idleInstance,
        node: undefined,
        prefers,
        dueAtMs: 0,
        message: reasons,
      };
      this.set({ ...pendingInstance, state: 'pending' });
      this.recordDecision(instance, { from, to: undefined, why, scores });
      return;
    }
    const epoch = this.#nextToken();
    const dueAtMs = this.at.nowMs + unit.startMaxMs;
    // Clear the message that explains why the instance was pending, but keep that of an earlier
    // failure.
    const retainedMessage = instance.state === 'pending' ? encodeUtf8('') : message;
    const placedInstance = {
      ...idleInstance,
      node: best,
      epoch,
      message: retainedMessage,
      starts: starts + 1,
    };
    this.set({ ...placedInstance, state: 'starting', dueAtMs });
    this.recordDecision(instance, { from, to: best, why, scores });
  }

  /** Records a placement decision in the bounded history. */
  recordDecision(
    { deployment, unit, id }: Instance,
    details: Pick<Decision, 'from' | 'to' | 'why' | 'scores'>,
  ): void {
    const number = this.#state.decided + 1;
    const { wallMs: atMs, term } = this.at;
    const why = truncateUtf8(details.why, reasonMaxBytes);
    const { driver = '-' } = this.plannedFor({ deployment, unit })?.unit ?? {};
    const decision = {
      number,
      atMs,
      term,
      deployment,
      unit,
      driver,
      instance: id,
      ...details,
      why,
    };
    this.decisions.push(decision);
    const all = this.#state.decisions.with(numberKey(number), decision);
    this.#state = {
      ...this.#state,
      decisions: trimOldest(all, decisionHistoryMax),
      decided: number,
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
    if (this.#state.leaders.has(numberKey(term))) return;
    const leaders = this.#state.leaders.with(numberKey(term), { term, node });
    this.#state = { ...this.#state, leaders: trimOldest(leaders, leaderHistoryMax) };
  }

  #scoreCandidates(
    desired: DesiredUnit,
    replica: number,
    isCandidate: (node: string) => boolean,
  ): PlacementResult {
    const usageByNode = this.#getUsage();
    const getUsage = (node: string): NodeUsage => usageByNode.get(node) ?? emptyUsage();
    const request = { ...desired, replica, isCandidate };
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
    const counts = this.#usageByNode?.get(instance.node);
    if (node !== undefined && counts !== undefined) adjustUsage(counts, instance, node, sign);
  }
}

const conflictMessage = encodeUtf8('what ran its services before has to end first');

/** Drops the oldest entry if the map has more than `max` entries. */
function trimOldest<Value extends object>(all: PersistentMap<Value>, max: number) {
  const [[oldest] = ['']] = all.size > max ? all.entries() : [];
  return all.without(oldest);
}

/** Encodes an instance message, truncated to the size limit. */
export const encodeMessage = (text: string) => encodeUtf8(truncateUtf8(text, messageMaxBytes));

/** Explains why no node is eligible. The text is replicated state and must not be reworded. */
export const formatRejections = (scores: readonly NodeScore[]): string =>
  scores.length === 0
    ? 'no server runs services'
    : scores.map(({ node, why }) => `${node}: ${why}`).join('; ');

export const desiredUnitKey = ({ deployment, unit }: DesiredUnit): string =>
  unitKey({ deployment, unit: unit.name });
