import { cutText, utf8BytesOf } from '../../common/codec/byte-string.ts';
import type { PersistentMap } from '../../common/collections/persistent-map.ts';
import type { Moment } from '../contract/draft.ts';
import { type Instance, isKin, mayRun, messageMaxBytes } from './instance.ts';
import { nameFor } from './instance-names.ts';
import type { ServiceNode } from './node.ts';
import {
  emptyTally,
  judge,
  type NodeScore,
  type Placing,
  type Tally,
  tally,
  unitKey,
} from './placement.ts';
import {
  type Decision,
  type Deployment,
  decisionsKept,
  firstDue,
  leadersKept,
  numberKey,
  type ServicesState,
  whyMaxBytes,
} from './state.ts';
import type { Unit } from './unit.ts';

/** The desired specification and version of one unit of a deployment. */
export type Wanted = {
  readonly deployment: string;
  readonly unit: Unit;
  readonly version: number;
};

/** Preferences and restrictions for placing an instance. */
export type Hints = {
  /** Use this node if possible. */
  readonly prefers?: string | undefined;
  /** Avoid this node if possible. */
  readonly avoids?: string | undefined;
  /** Use this node or none. */
  readonly only?: string | undefined;
  /** Never use this node. */
  readonly leaves?: string | undefined;
  /** An instance that stops first, so its resources count as free. */
  readonly after?: Instance | undefined;
};

/** A working copy of the services state (deployments, instances and nodes) for one operation. */
export class Fleet {
  readonly at: Pick<Moment, 'nowMs' | 'wallMs' | 'term'>;
  readonly #nextToken: () => number;
  #state: ServicesState;
  /** The placement decisions made through this object, in order. */
  readonly decisions: Decision[] = [];
  /** Deployments whose plan or instances have changed. */
  readonly touched = new Set<string>();
  /** Resource usage per node, computed lazily and then updated incrementally. */
  #tallies: Map<string, Tally> | undefined;
  /** Maps an instance ID to its replacement's ID. Computed lazily, then updated incrementally. */
  #successors: Map<string, string> | undefined;
  /** IDs of obsolete instances by deployment, computed lazily. See `isObsolete`. */
  readonly #obsolete = new Map<string, readonly string[]>();
  #all: readonly Instance[] | undefined;

  constructor(
    state: ServicesState,
    at: Pick<Moment, 'nowMs' | 'wallMs' | 'term'>,
    nextToken: () => number,
  ) {
    this.at = at;
    this.#state = state;
    this.#nextToken = nextToken;
  }

  /** Returns the updated state. */
  finish(): ServicesState {
    return { ...this.#state, nextDueMs: firstDue(this.instances()) };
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
   * Finds an obsolete instance that may still run one of the unit's services. Starting the unit
   * before it stops would run that service twice on the same volume.
   */
  holderOf({ deployment, unit }: Wanted): Instance | undefined {
    const all = this.#obsoleteOf(deployment).map(id => this.instance(id));
    return all.find(one => {
      if (one === undefined || !mayRun(one) || !this.isObsolete(one)) return false;
      return one.services.some(service => unit.services.includes(service));
    });
  }

  #obsoleteOf(name: string): readonly string[] {
    const known = this.#obsolete.get(name);
    if (known !== undefined) return known;
    const own = this.instances().filter(({ deployment }) => deployment === name);
    const found = own.filter(one => this.isObsolete(one)).map(({ id }) => id);
    this.#obsolete.set(name, found);
    return found;
  }

  /** Whether the instance's unit has been removed or now contains different services. */
  isObsolete(one: Instance): boolean {
    const planned = this.plannedFor(one);
    return planned === undefined || !isKin(one, planned.unit);
  }

  setNode(node: ServiceNode): void {
    this.#state = { ...this.#state, nodes: this.#state.nodes.with(node.name, node) };
    // Recount usage, because the node's reported load may now include recently placed instances.
    this.#tallies = undefined;
  }

  forgetNode(name: string): void {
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
    const isOther = before?.state !== instance.state;
    const changed = isOther ? { ...instance, changedAtMs: this.at.wallMs } : instance;
    this.touched.add(instance.deployment);
    this.#count(before, -1);
    this.#count(changed, 1);
    if (before?.replaces !== undefined) this.#successors?.delete(before.replaces);
    if (changed.replaces !== undefined) this.#successors?.set(changed.replaces, changed.id);
    const instances = this.#state.instances.with(instance.id, changed);
    this.#all = undefined;
    this.#state = { ...this.#state, instances, changes: this.#state.changes + 1 };
  }

  /** Removes an instance that has stopped. Its successor, if any, takes over the replica. */
  forget(instance: Instance): void {
    this.#count(instance, -1);
    this.touched.add(instance.deployment);
    if (instance.replaces !== undefined) this.#successors?.delete(instance.replaces);
    const instances = this.#state.instances.without(instance.id);
    this.#all = undefined;
    this.#state = { ...this.#state, instances, changes: this.#state.changes + 1 };
    const successor = this.successorOf(instance);
    if (successor !== undefined) this.set({ ...successor, replaces: undefined });
  }

  /** Returns the instance that is replacing this one, if any. */
  successorOf({ id }: Instance): Instance | undefined {
    this.#successors ??= new Map(
      this.instances().flatMap(one => (one.replaces === undefined ? [] : [[one.replaces, one.id]])),
    );
    return this.instance(this.#successors.get(id) ?? '');
  }

  /** Creates a pending instance of a unit, without storing or placing it. */
  add({ deployment, unit, version }: Wanted, replica: number, replaces?: Instance): Instance {
    const id = nameFor(this.#nextToken(), name => this.instance(name) !== undefined);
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
      message: utf8BytesOf(''),
      changedAtMs: this.at.wallMs,
    };
  }

  /** Scores the nodes for a replica without placing it. */
  judge(wanted: Wanted, replica: number, { after, ...hints }: Hints = {}): Placing {
    this.#counted();
    this.#count(after, -1);
    const found = this.#judgeBy(wanted, replica, hints);
    this.#count(after, 1);
    return found;
  }

  #judgeBy(
    wanted: Wanted,
    replica: number,
    { prefers, avoids, only, leaves }: Omit<Hints, 'after'>,
  ): Placing {
    if (only !== undefined) return this.#judge(wanted, replica, node => node === only);
    if (leaves !== undefined) return this.#judge(wanted, replica, node => node !== leaves);
    if (prefers !== undefined || avoids !== undefined) {
      const isLiked = (node: string): boolean => node === prefers || avoids !== undefined;
      const found = this.#judge(wanted, replica, node => isLiked(node) && node !== avoids);
      if (found.best !== undefined) return found;
    }
    return this.#judge(wanted, replica, () => true);
  }

  /** Assigns an idle instance to the best node, or leaves it pending with the reason. */
  place(wanted: Wanted, instance: Instance, why: string, hints: Hints = {}): void {
    const holder = this.holderOf(wanted);
    const { scores, best } =
      holder === undefined
        ? this.judge(wanted, instance.replica, hints)
        : { scores: [], best: undefined };
    const { id, message, comesFrom, starts } = instance;
    const from = instance.node ?? this.instance(instance.replaces ?? '')?.node ?? comesFrom;
    const { version, unit } = wanted;
    const { needs, services } = unit;
    const idle = { ...instance, version, services, needs, addresses: [], comesFrom: undefined };
    if (best === undefined) {
      const reasons = holder === undefined ? messageOf(reasonsIn(scores)) : held;
      // Prefer the conflicting instance's node, which holds the volume.
      const isBound = unit.order === 'stopFirst' && instance.prefers === undefined;
      const prefers = isBound ? holder?.node : instance.prefers;
      const isKnown = this.instance(id)?.state === 'pending' && message === reasons;
      if (isKnown && instance.version === version) return;
      const waiting = { ...idle, node: undefined, prefers, dueAtMs: 0, message: reasons };
      this.set({ ...waiting, state: 'pending' });
      this.decide(instance, { from, to: undefined, why, scores });
      return;
    }
    const epoch = this.#nextToken();
    const dueAtMs = this.at.nowMs + unit.startMaxMs;
    // Clear the reason for pending, but keep the message of an earlier failure.
    const news = instance.state === 'pending' ? utf8BytesOf('') : message;
    const placed = { ...idle, node: best, epoch, message: news, starts: starts + 1 };
    this.set({ ...placed, state: 'starting', dueAtMs });
    this.decide(instance, { from, to: best, why, scores });
  }

  /** Records a placement decision in the bounded history. */
  decide(
    { deployment, unit, id }: Instance,
    what: Pick<Decision, 'from' | 'to' | 'why' | 'scores'>,
  ): void {
    const number = this.#state.decided + 1;
    const { wallMs: atMs, term } = this.at;
    const why = cutText(what.why, whyMaxBytes);
    const { driver = '-' } = this.plannedFor({ deployment, unit })?.unit ?? {};
    const decision = { number, atMs, term, deployment, unit, driver, instance: id, ...what, why };
    this.decisions.push(decision);
    const all = this.#state.decisions.with(numberKey(number), decision);
    this.#state = { ...this.#state, decisions: newest(all, decisionsKept), decided: number };
  }

  /** Returns the desired unit and version for an instance, or undefined if the unit was removed. */
  plannedFor({ deployment, unit: name }: Pick<Instance, 'deployment' | 'unit'>) {
    const units = this.deployment(deployment)?.plan.units;
    return units?.find(({ unit }) => unit.name === name);
  }

  /** Records the leader of the current term. */
  setLeader(node: string): void {
    const { term } = this.at;
    if (this.#state.leaders.has(numberKey(term))) return;
    const leaders = this.#state.leaders.with(numberKey(term), { term, node });
    this.#state = { ...this.#state, leaders: newest(leaders, leadersKept) };
  }

  #judge(wanted: Wanted, replica: number, isMeant: (node: string) => boolean): Placing {
    const tallies = this.#counted();
    const tallyOf = (node: string): Tally => tallies.get(node) ?? emptyTally();
    const seeker = { ...wanted, replica, isMeant };
    return judge(this.nodes(), tallyOf, seeker, this.policy.weights);
  }

  #counted(): ReadonlyMap<string, Tally> {
    if (this.#tallies === undefined) {
      this.#tallies = new Map(this.nodes().map(({ name }) => [name, emptyTally()]));
      for (const instance of this.instances()) this.#count(instance, 1);
    }
    return this.#tallies;
  }

  #count(instance: Instance | undefined, by: 1 | -1): void {
    if (instance?.node === undefined || !mayRun(instance)) return;
    const node = this.node(instance.node);
    const counts = this.#tallies?.get(instance.node);
    if (node !== undefined && counts !== undefined) tally(counts, instance, node, by);
  }
}

const held = utf8BytesOf('what ran its services before has to end first');

/** Drops the oldest entry if the map has more than `max` entries. */
function newest<Value extends object>(all: PersistentMap<Value>, max: number) {
  const [[oldest] = ['']] = all.size > max ? all.entries() : [];
  return all.without(oldest);
}

/** Encodes an instance message, truncated to the size limit. */
export const messageOf = (text: string) => utf8BytesOf(cutText(text, messageMaxBytes));

/** Explains why no node is eligible. The text is replicated state and must not be reworded. */
export const reasonsIn = (scores: readonly NodeScore[]): string =>
  scores.length === 0
    ? 'no server runs services'
    : scores.map(({ node, why }) => `${node}: ${why}`).join('; ');

export const keyOf = ({ deployment, unit }: Wanted): string =>
  unitKey({ deployment, unit: unit.name });
