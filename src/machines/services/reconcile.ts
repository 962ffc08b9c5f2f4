import { textOf } from '../../common/codec/byte-string.ts';
import { type Fleet, type Hints, keyOf, messageOf, reasonsIn, type Wanted } from './fleet.ts';
import { type Instance, type InstanceState, isLeaving, mayRun } from './instance.ts';
import { drain } from './lifecycle.ts';
import { unitKey } from './placement.ts';
import { drainMsOf } from './unit.ts';

const serving: readonly InstanceState[] = ['healthy', 'unhealthy'];
/** One that has no room is not among them: what it would run may be well. */
const unwell: readonly InstanceState[] = ['failed', 'unhealthy'];
/** So many of a service are replaced at the same time; one of a few. */
const togetherShare = 0.1;
const underWay: readonly InstanceState[] = [
  ...(['starting', 'running', 'overdue', 'draining', 'stopping'] as const),
];

/**
 * Makes what runs more like what is wanted: a step of each unit at a time. It looks at nothing but
 * the state as it is, so it does not matter what has happened before, or how often it is called.
 *
 * Of one replica there are never two that may run, unless one is to take the place of the other.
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
  // In the order of their names, whatever has happened to them.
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

/** Where nothing was changed, only these have anything to do. */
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

/** A few are replaced after the others: so most of them always serve. */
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
    // Where the old one goes before the new one comes, a new version that does not run must not
    // take them all.
    const failing =
      unit.order === 'stopFirst'
        ? instances.filter(one => one.version === version && unwell.includes(one.state))
        : [];
    this.#version = version;
    this.#together = Math.max(1, Math.floor(unit.replicas * togetherShare));
    this.#underWay = replicasOf(moving);
    this.#unwell = replicasOf([...moving, ...failing]) - this.#underWay;
  }

  /** Whether this one has to wait. Who only leaves its node does not become another version. */
  areTaken({ version }: Instance): boolean {
    const unwellCount = version === this.#version ? 0 : this.#unwell;
    return this.taken + this.#underWay + unwellCount >= this.#together;
  }
}

/** What is of a version that nobody wants any more takes no place of one that serves. */
function callOff(fleet: Fleet, { version }: Wanted, pair: readonly Instance[]): void {
  for (const one of pair) {
    const before = fleet.instance(one.replaces ?? '');
    const isOnlyTried = before !== undefined && !isLeaving(before);
    if (isOnlyTried && one.version !== version) end(fleet, one);
  }
}

/** Does what the only instance of its replica needs; tells whether others may have to wait. */
function advance(fleet: Fleet, wanted: Wanted, one: Instance, isBusy: boolean): boolean {
  if (one.state === 'pending') {
    const why = one.comesFrom === undefined ? 'it waits' : textOf(one.message);
    fleet.place(wanted, one, why, { prefers: one.prefers });
    // For want of room it may wait for ever, and nobody with it.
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
  // The next one waits after a successor that came to nothing, but not for one that is unwell.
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

/** Where there must not be two, there may be a volume: its data stay on the node. */
const nearby = ({ unit }: Wanted, one: Instance): Hints =>
  unit.order === 'stopFirst' ? { prefers: one.node, after: one } : {};

/**
 * Another instance is to take the place of one that serves; tells whether there is a node for it.
 * The old one goes when the new one is well; or before it is started, where there must not be two.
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

/** It goes on for want of room for another one, and says so; what is unwell says that. */
function stay(fleet: Fleet, one: Instance, reasons: string): void {
  const message = messageOf(reasons);
  if (one.state === 'healthy' && one.message !== message) fleet.set({ ...one, message });
}

/** It is of no use as it is: it ends, and another one begins. */
function giveWay(fleet: Fleet, wanted: Wanted, one: Instance, why: string): void {
  if (wanted.unit.order === 'stopFirst') startAfter(fleet, wanted, one, why);
  else end(fleet, one);
}

/** One ends, and then its successor begins; where it was, if it can, for there may be a volume. */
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

/** Its unit has fewer replicas now. People may be connected to it, and others serve them next. */
function retire(fleet: Fleet, { unit }: Wanted, one: Instance): void {
  const isReached = unit.publishes.length > 0 && unit.replicas > 0;
  if (isReached && one.state === 'healthy') drain(fleet, one, drainMsOf(unit));
  else if (!isReached || one.state !== 'draining') end(fleet, one);
}

/** It is not wanted any more. */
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
