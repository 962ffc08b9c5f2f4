import { textOf } from '../../common/codec/byte-string.ts';
import { type Fleet, type Hints, keyOf, messageOf, reasonsIn, type Wanted } from './fleet.ts';
import { type Instance, type InstanceState, isLeaving, mayRun } from './instance.ts';
import { drain } from './lifecycle.ts';
import { unitKey } from './placement.ts';
import { drainMsOf } from './unit.ts';

const serving: readonly InstanceState[] = ['healthy', 'unhealthy'];
/** Excludes `pending`, because a lack of capacity does not show that the version is faulty. */
const unwell: readonly InstanceState[] = ['failed', 'unhealthy'];
/** The fraction of a unit's replicas that a rollout replaces concurrently (at least one). */
const togetherShare = 0.1;
const underWay: readonly InstanceState[] = [
  ...(['starting', 'running', 'overdue', 'draining', 'stopping'] as const),
];

/**
 * Moves each unit one step towards its desired state. It is level-triggered: it reads only the
 * current state, so it is safe to call at any time.
 *
 * Two instances of one replica never run at once, unless one is replacing the other.
 */
export function settle(fleet: Fleet): void {
  const instances = fleet.instances();
  const restless = new Set(fleet.touched);
  for (const one of instances) if (isRestless(fleet, one)) restless.add(one.deployment);
  if (restless.size === 0) return;
  const all = groupsOf(
    instances.filter(one => restless.has(one.deployment)),
    unitKey,
  );
  // Sort by name, so that the result does not depend on the order of the changes.
  for (const deployment of [...restless].sort(byName)) {
    for (const { unit, version } of fleet.deployment(deployment)?.plan.units ?? []) {
      const wanted = { deployment, unit, version };
      settleUnit(fleet, wanted, all.get(keyOf(wanted)) ?? []);
      all.delete(keyOf(wanted));
    }
  }
  for (const instances of all.values()) for (const one of instances) end(fleet, one);
}

const byName = (a: string, b: string): number => (a < b ? -1 : 1);

/** Whether an instance needs reconciling even though its deployment has not changed. */
function isRestless(fleet: Fleet, one: Instance): boolean {
  if (one.state === 'pending') return true;
  if (fleet.touched.has(one.deployment)) return false;
  const planned = fleet.plannedFor(one);
  return planned !== undefined && reasonToGo(fleet, planned, one) !== undefined;
}

function settleUnit(fleet: Fleet, wanted: Wanted, instances: readonly Instance[]): void {
  const { replicas } = wanted.unit;
  const places = groupsOf(instances, ({ replica }) => replica);
  const steps = new Steps(wanted, instances);
  for (let replica = 0; replica < replicas; replica += 1) {
    const [one, ...others] = places.get(replica) ?? [];
    places.delete(replica);
    if (one === undefined) {
      fleet.place(wanted, fleet.add(wanted, replica), 'it is wanted');
      steps.taken += 1;
    } else if (others.length > 0) callOff(fleet, wanted, [one, ...others]);
    else if (advance(fleet, wanted, one, steps.areTaken(one))) steps.taken += 1;
  }
  for (const surplus of places.values()) for (const one of surplus) retire(fleet, wanted, one);
}

/** Limits concurrent replacements in a rolling update, so that most replicas keep serving. */
class Steps {
  readonly #version: number;
  readonly #together: number;
  readonly #underWay: number;
  readonly #unwell: number;
  taken = 0;

  constructor({ unit, version }: Wanted, instances: readonly Instance[]) {
    const replicasOf = (some: readonly Instance[]): number =>
      new Set(some.map(({ replica }) => replica)).size;
    const moving = instances.filter(({ state }) => underWay.includes(state));
    // With stop-first order, failing instances of the new version count against the budget.
    // Otherwise a broken version would take down every replica.
    const failing =
      unit.order === 'stopFirst'
        ? instances.filter(one => one.version === version && unwell.includes(one.state))
        : [];
    this.#version = version;
    this.#together = Math.max(1, Math.floor(unit.replicas * togetherShare));
    this.#underWay = replicasOf(moving);
    this.#unwell = replicasOf([...moving, ...failing]) - this.#underWay;
  }

  /** Whether the instance must wait. Failures of the new version block upgrades but not moves. */
  areTaken({ version }: Instance): boolean {
    const unwellCount = version === this.#version ? 0 : this.#unwell;
    return this.taken + this.#underWay + unwellCount >= this.#together;
  }
}

/** Stops a replacement with an outdated version before it displaces a serving instance. */
function callOff(fleet: Fleet, { version }: Wanted, pair: readonly Instance[]): void {
  for (const one of pair) {
    const before = fleet.instance(one.replaces ?? '');
    const isOnlyTried = before !== undefined && !isLeaving(before);
    if (isOnlyTried && one.version !== version) end(fleet, one);
  }
}

/** Reconciles a replica that has one instance. Returns whether this used the rollout budget. */
function advance(fleet: Fleet, wanted: Wanted, one: Instance, isBusy: boolean): boolean {
  if (one.state === 'pending') {
    const why = one.comesFrom === undefined ? 'it waits' : textOf(one.message);
    fleet.place(wanted, one, why, { prefers: one.prefers });
    // An instance may stay pending indefinitely, so it must not block the rollout.
    return fleet.instance(one.id)?.state !== 'pending';
  }
  const why = reasonToGo(fleet, wanted, one);
  if (why === undefined || isLeaving(one)) return false;
  if (!mayRun(one)) {
    if (one.version === wanted.version) return false;
    fleet.place(wanted, { ...one, failures: 0 }, why, nearby(wanted, one));
    return true;
  }
  if (!serving.includes(one.state) || fleet.isObsolete(one)) {
    giveWay(fleet, wanted, one, why);
    return true;
  }
  // Wait out the backoff after a failed replacement, but not an unhealthy instance's recovery time.
  const isWaiting = one.dueAtMs > 0 && (one.state !== 'unhealthy' || one.failures > 0);
  if (isBusy || isWaiting) return false;
  return replace(fleet, wanted, one, why);
}

function reasonToGo(
  fleet: Fleet,
  { version }: Pick<Wanted, 'version'>,
  one: Instance,
): string | undefined {
  if (one.version !== version) return 'its deployment has changed';
  const isDraining = one.node !== undefined && fleet.node(one.node)?.isDraining === true;
  return isDraining ? `${one.node} drains` : undefined;
}

/** Prefers the current node for a stop-first unit, because its volume may be there. */
const nearby = ({ unit }: Wanted, one: Instance): Hints =>
  unit.order === 'stopFirst' ? { prefers: one.node, after: one } : {};

/**
 * Starts replacing a serving instance, and returns false if that is not possible yet. The old
 * instance stops once the new one is healthy or, for a stop-first unit, before the new one starts.
 */
export function replace(
  fleet: Fleet,
  wanted: Wanted,
  one: Instance,
  why: string,
  hints: Hints = nearby(wanted, one),
): boolean {
  const { scores, best } = fleet.judge(wanted, one.replica, hints);
  if (best === undefined) stay(fleet, one, reasonsIn(scores));
  if (best === undefined || fleet.holderOf(wanted) !== undefined) return false;
  if (wanted.unit.order === 'stopFirst') startAfter(fleet, wanted, one, why, best);
  else fleet.place(wanted, { ...fleet.add(wanted, one.replica, one), prefers: best }, why, hints);
  return true;
}

/** Records why an instance cannot be replaced. An unhealthy instance keeps its existing message. */
function stay(fleet: Fleet, one: Instance, reasons: string): void {
  const message = messageOf(reasons);
  if (one.state === 'healthy' && one.message !== message) fleet.set({ ...one, message });
}

/** Replaces an instance that is obsolete or not serving, without waiting for its successor. */
function giveWay(fleet: Fleet, wanted: Wanted, one: Instance, why: string): void {
  if (wanted.unit.order === 'stopFirst') startAfter(fleet, wanted, one, why);
  else end(fleet, one);
}

/** Stops an instance and queues its successor, by default on the same node to reuse its volume. */
function startAfter(
  fleet: Fleet,
  wanted: Wanted,
  one: Instance,
  why: string,
  prefers = one.node,
): void {
  const successor = { ...fleet.add(wanted, one.replica, one), prefers };
  fleet.set({ ...successor, comesFrom: one.node, message: messageOf(why) });
  end(fleet, one);
}

/** Removes a surplus replica after a scale-down, first draining any connections it may have. */
function retire(fleet: Fleet, { unit }: Wanted, one: Instance): void {
  const isReached = unit.publishes.length > 0 && unit.replicas > 0;
  if (isReached && one.state === 'healthy') drain(fleet, one, drainMsOf(unit));
  else if (!isReached || one.state !== 'draining') end(fleet, one);
}

/** Stops an instance, or removes it immediately if it cannot be running. */
export function end(fleet: Fleet, one: Instance): void {
  if (!mayRun(one)) fleet.forget(one);
  else if (one.state !== 'stopping') fleet.set({ ...one, state: 'stopping', dueAtMs: 0 });
}

function groupsOf<Item, Key>(items: readonly Item[], keyOf: (item: Item) => Key) {
  const groups = new Map<Key, Item[]>();
  for (const item of items) {
    const group = groups.get(keyOf(item));
    if (group === undefined) groups.set(keyOf(item), [item]);
    else group.push(item);
  }
  return groups;
}
