import { cutText, utf8BytesOf } from '../../common/codec/byte-string.ts';
import type { Instance } from '../../machines/services/instance.ts';
import type { Unit } from '../../machines/services/unit.ts';
import {
  againstAll,
  isGoing,
  isNowhere,
  type ServicesNow,
  type WantedUnit,
} from './services-data.ts';

/* Models how timers, agent reports and the desired state change service instances. */

const anywhere = (): boolean => true;
const there = (node: string | undefined) => (name: string) => name === node;
const notThere = (node: string | undefined) => (name: string) => name !== node;

export function letGo(now: ServicesNow, one: Instance): void {
  if (isNowhere(one)) now.drop(one);
  else if (one.state !== 'stopping') now.put({ ...one, state: 'stopping', dueAtMs: 0 });
}

/** Starts replacing an instance on a candidate node. Returns whether the replacement started. */
export function supersede(
  now: ServicesNow,
  wanted: WantedUnit,
  one: Instance,
  isMeant: (node: string) => boolean,
  why: string,
): boolean {
  const { best } = now.choose(wanted, one.replica, isMeant);
  return takeOver(now, wanted, one, { best, isMeant, why });
}

/**
 * Starts replacing an instance on the best node. A stop-first unit prefers to stay with its volume.
 */
function renew(now: ServicesNow, wanted: WantedUnit, one: Instance, why: string): boolean {
  const found =
    wanted.unit.order === 'startFirst'
      ? now.choose(wanted, one.replica, anywhere)
      : atHome(now, wanted, one);
  if (found.best === undefined && one.state === 'healthy') {
    now.put({ ...one, message: againstAll(found.scores) });
  }
  return takeOver(now, wanted, one, { best: found.best, isMeant: anywhere, why });
}

function atHome(now: ServicesNow, wanted: WantedUnit, one: Instance) {
  const here = now.choose(wanted, one.replica, there(one.node), one);
  return here.best === undefined ? now.choose(wanted, one.replica, anywhere, one) : here;
}

function takeOver(
  now: ServicesNow,
  wanted: WantedUnit,
  one: Instance,
  {
    best,
    isMeant,
    why,
  }: { best: string | undefined; isMeant: (node: string) => boolean; why: string },
  hasToGo = false,
): boolean {
  if (!hasToGo && (best === undefined || now.holder(wanted) !== undefined)) return false;
  const next = { ...now.newFor(wanted, one.replica), replaces: one.id, prefers: best };
  if (wanted.unit.order === 'startFirst') now.place(wanted, next, isMeant);
  else {
    now.put({ ...next, comesFrom: one.node, message: utf8BytesOf(why) });
    letGo(now, one);
  }
  return true;
}

/** Moves every unit one step towards its desired state. */
export function tidyUp(now: ServicesNow): void {
  const wanted = [...now.deployments.values()]
    .sort((a, b) => (a.name < b.name ? -1 : 1))
    .flatMap(({ name, plan }) => plan.units.map(unit => ({ of: name, ...unit })));
  const before = now.instances;
  for (const one of wanted) {
    const own = before.filter(
      ({ deployment, unit }) => deployment === one.of && unit === one.unit.name,
    );
    tidyUnit(now, one, own);
  }
  for (const one of before) if (now.wantedFor(one) === undefined) letGo(now, one);
}

function tidyUnit(now: ServicesNow, wanted: WantedUnit, own: readonly Instance[]): void {
  const { replicas } = wanted.unit;
  const [moving, bad] = busyIn(wanted, own);
  let left = (replicas < 20 ? 1 : Math.floor(replicas / 10)) - moving;
  const mayMove = ({ version }: Instance): boolean => left > (version === wanted.version ? 0 : bad);
  for (let replica = 0; replica < replicas; replica += 1) {
    const here = own.filter(one => one.replica === replica);
    if (here.length === 0) now.place(wanted, now.newFor(wanted, replica));
    if (here.length === 0 || tidyReplica(now, wanted, here, mayMove)) left -= 1;
  }
  for (const one of own) if (one.replica >= replicas) dismiss(now, one, wanted);
}

/** Reconciles one replica. Returns whether it used one of the unit's concurrent update slots. */
function tidyReplica(
  now: ServicesNow,
  wanted: WantedUnit,
  here: readonly Instance[],
  mayMove: (one: Instance) => boolean,
): boolean {
  const [one, another] = here;
  if (one === undefined || another !== undefined) {
    for (const next of here) if (isVain(now, wanted, next)) letGo(now, next);
    return false;
  }
  if (one.state === 'pending') return placeAgain(now, wanted, one).node !== undefined;
  return !isGoing(one) && moveOn(now, wanted, one, mayMove(one));
}

/** Returns whether the instance is an unfinished replacement whose version is no longer desired. */
function isVain(now: ServicesNow, { version }: WantedUnit, next: Instance): boolean {
  const old = now.get(next.replaces);
  return old !== undefined && !isGoing(old) && next.version !== version;
}

/** Counts the replicas in transition and, for stop-first units, the failing up-to-date replicas. */
function busyIn({ unit, version: newest }: WantedUnit, own: readonly Instance[]): [number, number] {
  const isMoving = ({ state }: Instance): boolean =>
    ['starting', 'running', 'overdue', 'draining', 'stopping'].includes(state);
  const isBad = ({ state, version }: Instance): boolean =>
    unit.order === 'stopFirst' && version === newest && ['failed', 'unhealthy'].includes(state);
  const countOf = (isMeant: (one: Instance) => boolean): number =>
    new Set(own.filter(isMeant).map(({ replica }) => replica)).size;
  return [countOf(isMoving), countOf(one => isMoving(one) || isBad(one)) - countOf(isMoving)];
}

/** Removes a surplus instance after a scale-down. */
function dismiss(now: ServicesNow, one: Instance, { unit }: WantedUnit): void {
  const isOpen = unit.publishes.length > 0 && unit.replicas > 0;
  if (!isOpen) letGo(now, one);
  else if (one.state === 'healthy') fade(now, one, unit);
  else if (one.state !== 'draining') letGo(now, one);
}

function placeAgain(now: ServicesNow, wanted: WantedUnit, one: Instance): Instance {
  const kinds = one.prefers === undefined ? [anywhere] : [there(one.prefers), anywhere];
  return now.place(wanted, one, ...kinds);
}

const isUp = ({ state }: Instance): boolean => state === 'healthy' || state === 'unhealthy';

/** Stops an instance even if no replacement can be placed. */
function clear(now: ServicesNow, wanted: WantedUnit, one: Instance, why: string): void {
  if (wanted.unit.order === 'startFirst') letGo(now, one);
  else takeOver(now, wanted, one, { best: one.node, isMeant: anywhere, why }, true);
}

/** Replaces an instance that is outdated or on a draining node. Returns whether it acted. */
function moveOn(now: ServicesNow, wanted: WantedUnit, one: Instance, mayMove: boolean): boolean {
  const isOld = one.version !== wanted.version;
  const why = isOld ? 'its deployment has changed' : `${one.node} drains`;
  const isUnwelcome = now.nodes.get(one.node ?? '')?.isDraining === true;
  if (!isOld && !isUnwelcome) return false;
  if (isNowhere(one)) {
    if (!isOld) return false;
    const isHome = wanted.unit.order === 'stopFirst' && one.node !== undefined;
    const kinds = isHome ? [there(one.node), anywhere] : [anywhere];
    now.place(wanted, { ...one, failures: 0 }, ...kinds);
    return true;
  }
  if (!isUp(one) || now.isOther(one)) {
    clear(now, wanted, one, why);
    return true;
  }
  const isCalm = one.dueAtMs === 0 || (one.state === 'unhealthy' && one.failures === 0);
  return mayMove && isCalm && renew(now, wanted, one, why);
}

/** Drains an instance so that in-flight requests can finish before it stops. */
function fade(now: ServicesNow, one: Instance, unit: Unit | undefined): void {
  const { drainMs = 0, publishes = [] } = unit ?? {};
  const leftMs = publishes.length > 0 && drainMs < 1000 ? 1000 : drainMs;
  if (leftMs === 0) now.put({ ...one, state: 'stopping', dueAtMs: 0 });
  else now.put({ ...one, state: 'draining', dueAtMs: now.draft.at.nowMs + leftMs });
}

export function thrives(now: ServicesNow, one: Instance, addresses: Instance['addresses']): void {
  const message = utf8BytesOf('');
  now.put({ ...one, state: 'healthy', dueAtMs: 0, addresses, message });
  const old = now.get(one.replaces);
  if (old === undefined || isGoing(old)) return;
  fade(now, old, now.wantedFor(one)?.unit);
}

export function ails(now: ServicesNow, one: Instance, message: Instance['message']): void {
  const endsAtMs = now.draft.at.nowMs + (now.wantedFor(one)?.unit.startMaxMs ?? 0);
  const dueAtMs = one.state === 'unhealthy' ? one.dueAtMs : endsAtMs;
  now.put({ ...one, state: 'unhealthy', dueAtMs, message });
}

const pausesMs = [1, 2, 4, 8, 16, 32, 60].map(seconds => 1000 * seconds);
const pauseOf = (failures: number): number => pausesMs[failures - 1] ?? 60_000;

export function ends(
  now: ServicesNow,
  one: Instance,
  told: { readonly message: Instance['message']; readonly isSuccess: boolean },
): void {
  const hasNext = now.instances.some(({ replaces }) => replaces === one.id);
  const old = now.get(one.replaces);
  const wanted = now.wantedFor(one);
  if (wanted === undefined || isGoing(one) || hasNext) {
    now.drop(one);
    return;
  }
  const hasSucceeded =
    told.isSuccess && wanted.unit.restart !== 'always' && one.state !== 'overdue';
  const isRival = old !== undefined && !isGoing(old);
  if (isRival && !hasSucceeded) staysBehind(now, one, old, told.message);
  else {
    if (isRival) fade(now, old, wanted.unit);
    now.put({ ...one, addresses: [], message: told.message, ...afterEnd(now, one, told) });
  }
}

/** Discards a failed replacement and keeps the old instance running. */
function staysBehind(
  now: ServicesNow,
  one: Instance,
  old: Instance,
  message: Instance['message'],
): void {
  now.drop(one);
  const failures = old.failures + 1;
  const text = Buffer.from(message, 'latin1').toString();
  const why = utf8BytesOf(cutText(`migration failed: ${text}`, 200));
  const isAiling = old.state === 'unhealthy' && old.dueAtMs > 0;
  const dueAtMs = isAiling ? old.dueAtMs : now.draft.at.nowMs + pauseOf(failures);
  now.put({ ...old, failures, dueAtMs, message: why });
}

function afterEnd(
  now: ServicesNow,
  one: Instance,
  { isSuccess }: { readonly isSuccess: boolean },
): Pick<Instance, 'state' | 'dueAtMs' | 'failures'> {
  const { nowMs, wallMs } = now.draft.at;
  const restart = now.wantedFor(one)?.unit.restart;
  const isOver =
    restart === 'never' || (isSuccess && restart === 'onFailure' && one.state !== 'overdue');
  if (isOver) return { state: 'stopped', dueAtMs: 0, failures: one.failures };
  const wasLong = one.state === 'healthy' && wallMs - one.changedAtMs >= 60_000;
  const failures = wasLong ? 1 : one.failures + 1;
  return { state: 'failed', dueAtMs: nowMs + pauseOf(failures), failures };
}

/** Handles an instance whose deadline has passed. */
export function comesDue(now: ServicesNow, one: Instance): void {
  const wanted = now.wantedFor(one);
  if (one.state === 'failed' && wanted !== undefined) {
    const isEnough = one.failures % 3 === 0 && wanted.unit.order === 'startFirst';
    now.place(wanted, one, isEnough ? notThere(one.node) : there(one.node), anywhere);
  } else if (['starting', 'running', 'unhealthy'].includes(one.state)) {
    now.put({ ...one, state: 'overdue', dueAtMs: 0 });
  } else if (one.state === 'draining') now.put({ ...one, state: 'stopping', dueAtMs: 0 });
  else now.put({ ...one, dueAtMs: 0 });
}

export function loseNode(now: ServicesNow, name: string): void {
  for (const { id } of now.instances.filter(({ node }) => node === name)) {
    const one = now.get(id);
    if (one !== undefined && !isNowhere(one)) departs(now, one, `${name} is lost`);
  }
}

export function departs(now: ServicesNow, one: Instance, why: string): void {
  const wanted = now.wantedFor(one);
  const old = now.get(one.replaces);
  const hasNext = now.instances.some(({ replaces }) => replaces === one.id);
  if (wanted === undefined || isGoing(one) || hasNext) now.drop(one);
  else if (old !== undefined && !isGoing(old)) staysBehind(now, one, old, utf8BytesOf(why));
  else {
    const node = now.nodes.get(one.node ?? '');
    const isBack = (node?.agentEpoch ?? 0) > one.epoch;
    const mayReturn = wanted.unit.order === 'stopFirst' && node?.isLost === false;
    if (isBack || !mayReturn) {
      now.place(wanted, one, isBack ? there(one.node) : notThere(one.node), anywhere);
      return;
    }
    const waiting = { state: 'failed', dueAtMs: now.draft.at.nowMs + 2000 } as const;
    now.put({ ...one, ...waiting, addresses: [], message: utf8BytesOf(why) });
  }
}
