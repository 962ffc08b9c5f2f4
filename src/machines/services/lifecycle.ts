import { type ByteString, cutText, textOf } from '../../common/codec/byte-string.ts';
import { type Fleet, messageOf, type Wanted } from './fleet.ts';
import { type Instance, isLeaving, mayRun } from './instance.ts';
import type { ServiceNode } from './node.ts';
import { drainMsOf } from './unit.ts';

/** Restart backoff starts at one second and doubles up to one minute. */
const firstPauseMs = 1000;
const pauseMaxMs = 60_000;
/** An instance that stays healthy for this long has its failure count reset. */
const soundMs = pauseMaxMs;
/** After this many consecutive failures, the instance is tried on another node. */
const failuresPerNode = 3;
/** Time to wait for an agent that gave up an instance to reconnect or announce its shutdown. */
const returnMs = 2000;
const whyMaxBytes = 200;

/** Returns the desired unit for an instance, or undefined if the unit was removed. */
export function wantedOf(fleet: Fleet, one: Instance): Wanted | undefined {
  const planned = fleet.plannedFor(one);
  return planned && { deployment: one.deployment, ...planned };
}

const pauseAfter = (failures: number): number =>
  Math.min(pauseMaxMs, firstPauseMs * 2 ** Math.min(failures - 1, 10));

/** Marks an instance healthy and drains the instance that it replaces. */
export function becomeWell(fleet: Fleet, one: Instance, addresses: Instance['addresses']): void {
  fleet.set({ ...one, state: 'healthy', dueAtMs: 0, addresses, message: messageOf('') });
  const before = one.replaces === undefined ? undefined : fleet.instance(one.replaces);
  if (before === undefined || isLeaving(before)) return;
  const { unit } = wantedOf(fleet, one) ?? {};
  drain(fleet, before, unit === undefined ? 0 : drainMsOf(unit));
}

/** Stops routing new connections to an instance, and stops the instance after `drainMs`. */
export function drain(fleet: Fleet, one: Instance, drainMs: number): void {
  const dueAtMs = drainMs === 0 ? 0 : fleet.at.nowMs + drainMs;
  fleet.set({ ...one, state: drainMs === 0 ? 'stopping' : 'draining', dueAtMs });
}

/**
 * Clears failure counts after the plan or the reason to move has changed, so that replacement can
 * start without backoff. An unhealthy instance keeps its recovery deadline and its message.
 */
export function forgetFailures(fleet: Fleet, isMeant: (one: Instance) => boolean): void {
  for (const one of fleet.instances().filter(isMeant)) {
    if (one.state === 'unhealthy') fleet.set({ ...one, failures: 0 });
    if (one.state !== 'healthy') continue;
    fleet.set({ ...one, dueAtMs: 0, failures: 0, message: messageOf('') });
  }
}

/** Marks an instance unhealthy. It has `startMaxMs` to recover. */
export function becomeUnwell(fleet: Fleet, one: Instance, message: ByteString): void {
  const { startMaxMs } = wantedOf(fleet, one)?.unit ?? { startMaxMs: 0 };
  const dueAtMs = one.state === 'unhealthy' ? one.dueAtMs : fleet.at.nowMs + startMaxMs;
  fleet.set({ ...one, state: 'unhealthy', dueAtMs, message });
}

/** Handles an instance's exit according to its restart policy. */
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
    // The replacement completed successfully before it was ever reported healthy.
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

/** Whether the instance is unhealthy and has a recovery deadline. */
const isWaitingToRecover = ({ state, dueAtMs }: Instance): boolean =>
  state === 'unhealthy' && dueAtMs > 0;

/** Discards a failed replacement. The old instance keeps serving until a retry after backoff. */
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

/** Handles the expiry of an instance's timer. */
export function endState(fleet: Fleet, one: Instance): void {
  const wanted = wantedOf(fleet, one);
  switch (one.state) {
    case 'failed': {
      if (wanted === undefined) break;
      // A stop-first unit stays on its node, because it may have a volume there.
      const isFree = wanted.unit.order === 'startFirst';
      const isOverThere = isFree && one.failures % failuresPerNode === 0;
      const hints = isOverThere ? { avoids: one.node } : { prefers: one.node };
      fleet.place(wanted, one, 'it had ended', hints);
      return;
    }
    case 'starting':
    case 'running':
    case 'unhealthy':
      // The instance may still be running, so it must not restart until its agent has stopped it.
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

/** Marks a node lost and reschedules its instances. The node must have stopped them by now. */
export function loseNode(fleet: Fleet, node: ServiceNode): void {
  fleet.setNode({ ...node, isLost: true });
  for (const { id } of fleet.instances().filter(one => one.node === node.name)) {
    // Read the instance again, because an earlier iteration may have changed it.
    const one = fleet.instance(id);
    if (one !== undefined) leaveNode(fleet, one, `${node.name} is lost`);
  }
}

/** Handles an instance that stopped because of its node, rather than by failing itself. */
export function leaveNode(fleet: Fleet, one: Instance, why: string): void {
  if (!mayRun(one)) return;
  const wanted = wantedOf(fleet, one);
  const before = one.replaces === undefined ? undefined : fleet.instance(one.replaces);
  const isGone = isLeaving(one) || wanted === undefined || fleet.successorOf(one) !== undefined;
  if (isGone) fleet.forget(one);
  else if (before !== undefined && !isLeaving(before)) giveUp(fleet, one, before, why);
  else startAnew(fleet, wanted, one, why);
}

/** Restarts an instance immediately, or waits briefly for its node if it may have data there. */
function startAnew(fleet: Fleet, wanted: Wanted, one: Instance, why: string): void {
  const { agentEpoch = 0, isLost = true } = fleet.node(one.node ?? '') ?? {};
  // A restarted agent can take the instance back. The agent that gave it up cannot.
  const isBack = agentEpoch > one.epoch;
  if (isBack || isLost || wanted.unit.order === 'startFirst') {
    fleet.place(wanted, one, why, isBack ? { prefers: one.node } : { avoids: one.node });
    return;
  }
  // After a few seconds without a leader, all nodes fence their instances but soon reconnect.
  const dueAtMs = fleet.at.nowMs + returnMs;
  fleet.set({ ...one, state: 'failed', addresses: [], dueAtMs, message: messageOf(why) });
}
