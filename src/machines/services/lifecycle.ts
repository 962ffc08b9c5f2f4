import { type ByteString, cutText, textOf } from '../../common/codec/byte-string.ts';
import { type Fleet, messageOf, type Wanted } from './fleet.ts';
import { type Instance, isLeaving, mayRun } from './instance.ts';
import type { ServiceNode } from './node.ts';
import { drainMsOf } from './unit.ts';

/** The next start comes after a second, then after twice as long each time, up to a minute. */
const firstPauseMs = 1000;
const pauseMaxMs = 60_000;
/** What was well for as long as the longest pause has no past. */
const soundMs = pauseMaxMs;
/** After so many failures in a row on one node, another one has its turn. */
const failuresPerNode = 3;
/** Whoever has given something up is heard again by then, or has said that it goes. */
const returnMs = 2000;
const whyMaxBytes = 200;

/** What an instance runs; undefined: it is not wanted any more. */
export function wantedOf(fleet: Fleet, one: Instance): Wanted | undefined {
  const planned = fleet.plannedFor(one);
  return planned && { deployment: one.deployment, ...planned };
}

const pauseAfter = (failures: number): number =>
  Math.min(pauseMaxMs, firstPauseMs * 2 ** Math.min(failures - 1, 10));

/** It is well: whoever had its place before may go. */
export function becomeWell(fleet: Fleet, one: Instance, addresses: Instance['addresses']): void {
  fleet.set({ ...one, state: 'healthy', dueAtMs: 0, addresses, message: messageOf('') });
  const before = one.replaces === undefined ? undefined : fleet.instance(one.replaces);
  if (before === undefined || isLeaving(before)) return;
  const { unit } = wantedOf(fleet, one) ?? {};
  drain(fleet, before, unit === undefined ? 0 : drainMsOf(unit));
}

/** It gets no new connections, and is to end when those that it has had their time. */
export function drain(fleet: Fleet, one: Instance, drainMs: number): void {
  const dueAtMs = drainMs === 0 ? 0 : fleet.at.nowMs + drainMs;
  fleet.set({ ...one, state: drainMs === 0 ? 'stopping' : 'draining', dueAtMs });
}

/**
 * What was tried in vain was of another plan, or for another reason: what serves is replaced at
 * once if it has to be. One that is unwell gets no more time to recover, and goes on saying why.
 */
export function forgetFailures(fleet: Fleet, isMeant: (one: Instance) => boolean): void {
  for (const one of fleet.instances().filter(isMeant)) {
    if (one.state === 'unhealthy') fleet.set({ ...one, failures: 0 });
    if (one.state !== 'healthy') continue;
    fleet.set({ ...one, dueAtMs: 0, failures: 0, message: messageOf('') });
  }
}

/** It runs, and answers as it should not. It has as long to recover as it had to start. */
export function becomeUnwell(fleet: Fleet, one: Instance, message: ByteString): void {
  const { startMaxMs } = wantedOf(fleet, one)?.unit ?? { startMaxMs: 0 };
  const dueAtMs = one.state === 'unhealthy' ? one.dueAtMs : fleet.at.nowMs + startMaxMs;
  fleet.set({ ...one, state: 'unhealthy', dueAtMs, message });
}

/** Nothing runs of it any more, for whatever reason. */
export function noteEnd(
  fleet: Fleet,
  one: Instance,
  { message, isSuccess }: { readonly message: ByteString; readonly isSuccess: boolean },
): void {
  const wanted = wantedOf(fleet, one);
  if (isLeaving(one) || wanted === undefined || fleet.successorOf(one) !== undefined) {
    fleet.forget(one);
    return;
  }
  const { restart } = wanted.unit;
  const isDone = isSuccess && restart !== 'always' && one.state !== 'overdue';
  const before = one.replaces === undefined ? undefined : fleet.instance(one.replaces);
  if (before !== undefined && !isLeaving(before)) {
    if (!isDone) {
      giveUp(fleet, one, before, textOf(message));
      return;
    }
    // It was short, and has done its work before anybody saw it well.
    drain(fleet, before, drainMsOf(wanted.unit));
  }
  const isForGood = restart === 'never' || isDone;
  const ended = { ...one, addresses: [], message };
  if (isForGood) {
    fleet.set({ ...ended, state: 'stopped', dueAtMs: 0 });
    return;
  }
  const wasSound = one.state === 'healthy' && fleet.at.wallMs - one.changedAtMs >= soundMs;
  const failures = wasSound ? 1 : one.failures + 1;
  const dueAtMs = fleet.at.nowMs + pauseAfter(failures);
  fleet.set({ ...ended, state: 'failed', failures, dueAtMs });
}

/** It is unwell, and has until then to become well again. */
const isWaitingToRecover = ({ state, dueAtMs }: Instance): boolean =>
  state === 'unhealthy' && dueAtMs > 0;

/** A successor has come to nothing: the one that serves goes on, and it is tried again later. */
function giveUp(fleet: Fleet, one: Instance, before: Instance, message: string): void {
  fleet.forget(one);
  const failures = before.failures + 1;
  const dueAtMs = isWaitingToRecover(before)
    ? before.dueAtMs
    : fleet.at.nowMs + pauseAfter(failures);
  const why = cutText(`migration failed: ${message}`, whyMaxBytes);
  fleet.set({ ...before, failures, dueAtMs, message: messageOf(why) });
  fleet.decide(one, { from: one.node, to: before.node, why, scores: [] });
}

/** The state of the instance has lasted for as long as it may. */
export function endState(fleet: Fleet, one: Instance): void {
  const wanted = wantedOf(fleet, one);
  switch (one.state) {
    case 'failed': {
      if (wanted === undefined) break;
      // One that must not run twice may have a volume there.
      const isFree = wanted.unit.order === 'startFirst';
      const isOverThere = isFree && one.failures % failuresPerNode === 0;
      const hints = isOverThere ? { avoids: one.node } : { prefers: one.node };
      fleet.place(wanted, one, 'it had ended', hints);
      return;
    }
    case 'starting':
    case 'running':
    case 'unhealthy':
      // It may run yet: nobody may take its place before its node has ended it.
      fleet.set({ ...one, state: 'overdue', dueAtMs: 0 });
      return;
    case 'draining':
      fleet.set({ ...one, state: 'stopping', dueAtMs: 0 });
      return;
    default:
      break;
  }
  fleet.set({ ...one, dueAtMs: 0 });
}

/** Nothing runs on the node any more: it has had the time to see to that. */
export function loseNode(fleet: Fleet, node: ServiceNode): void {
  fleet.setNode({ ...node, isLost: true });
  for (const { id } of fleet.instances().filter(one => one.node === node.name)) {
    // What became of the one before may have changed it.
    const one = fleet.instance(id);
    if (one !== undefined) leaveNode(fleet, one, `${node.name} is lost`);
  }
}

/** Nothing runs of it any more, through no fault of its own. */
export function leaveNode(fleet: Fleet, one: Instance, why: string): void {
  if (!mayRun(one)) return;
  const wanted = wantedOf(fleet, one);
  const before = one.replaces === undefined ? undefined : fleet.instance(one.replaces);
  const isGone = isLeaving(one) || wanted === undefined || fleet.successorOf(one) !== undefined;
  if (isGone) fleet.forget(one);
  else if (before !== undefined && !isLeaving(before)) giveUp(fleet, one, before, why);
  else startAnew(fleet, wanted, one, why);
}

/** Elsewhere at once; or in a moment where it ran, if it may have data there. */
function startAnew(fleet: Fleet, wanted: Wanted, one: Instance, why: string): void {
  const { agentEpoch = 0, isLost = true } = fleet.node(one.node ?? '') ?? {};
  // An agent that has begun since takes it again; the one that gave it up does not.
  const isBack = agentEpoch > one.epoch;
  if (isBack || isLost || wanted.unit.order === 'startFirst') {
    fleet.place(wanted, one, why, isBack ? { prefers: one.node } : { avoids: one.node });
    return;
  }
  // When nobody has led for some seconds, all nodes give up what they run, and are there again.
  const dueAtMs = fleet.at.nowMs + returnMs;
  fleet.set({ ...one, state: 'failed', addresses: [], dueAtMs, message: messageOf(why) });
}
