import {
  byteString,
  count,
  fields,
  flag,
  list,
  optional,
  word,
} from '../../common/codec/codecs.ts';
import { quoted } from '../../common/tokenize.ts';
import { Aborted, type Draft } from '../contract/draft.ts';
import { operation } from '../contract/machine.ts';
import { by } from './deploy.ts';
import { type Fleet, reasonsIn } from './fleet.ts';
import { addresses, type Instance, mayRun, messageMaxBytes } from './instance.ts';
import {
  becomeUnwell,
  becomeWell,
  endState,
  forgetFailures,
  leaveNode,
  loseNode,
  noteEnd,
  wantedOf,
} from './lifecycle.ts';
import { newNode, type ServiceNode, standingShape } from './node.ts';
import { balance } from './rebalance.ts';
import { replace } from './reconcile.ts';
import { policyChangeShape, policyShape, servicesSlot } from './state.ts';
import { nodeName, serviceName } from './unit.ts';
import { changeFleet } from './update.ts';

const dayMs = 24 * 60 * 60 * 1000;

/** Aborts if the instance cannot be moved now, or the target node is invalid. */
function demandWay(fleet: Fleet, one: Instance, to: string | undefined): void {
  const isFree = fleet.successorOf(one) === undefined && one.replaces === undefined;
  if (!isFree || !['healthy', 'unhealthy'].includes(one.state)) throw new Aborted('notSettled');
  if (to !== undefined && fleet.node(to) === undefined) throw new Aborted('nodeNotFound');
  if (to === one.node) throw new Aborted(`nowhereToGo it is on ${to}`);
}

/** Moves an instance to the node `to`, or else to the best other node. */
const move = operation({
  code: 6,
  takes: {
    /** If set, the instance must belong to this deployment. */
    deployment: optional(serviceName),
    instance: serviceName,
    to: optional(nodeName),
    by,
  },
  gives: {},
  apply: (draft, { deployment, instance: id, to, by: who }) => {
    changeFleet(draft, fleet => {
      const one = fleet.instance(id);
      const wanted = one && wantedOf(fleet, one);
      const isMeant = deployment === undefined || one?.deployment === deployment;
      if (one === undefined || wanted === undefined || !isMeant) {
        throw new Aborted('instanceNotFound');
      }
      demandWay(fleet, one, to);
      if (fleet.holderOf(wanted) !== undefined) throw new Aborted('notSettled');
      const hints = to === undefined ? { leaves: one.node } : { only: to };
      if (!replace(fleet, wanted, one, `${who} moves it`, hints)) {
        const { scores } = fleet.judge(wanted, one.replica, hints);
        throw new Aborted(`nowhereToGo ${reasonsIn(scores)}`);
      }
    });
    return {};
  },
  text: ({ instance, to = '', by: who }) =>
    `MOVE ${quoted(instance)} ${quoted(to)} BY ${quoted(who)}`,
});

/** Cordons, drains or reopens a node. */
const mark = operation({
  code: 7,
  takes: { node: nodeName, as: word('open', 'cordoned', 'draining'), by },
  gives: {},
  apply: (draft, { node: name, as }) => {
    changeFleet(draft, fleet => {
      const node = fleet.node(name);
      if (node === undefined) throw new Aborted('nodeNotFound');
      const isDraining = as === 'draining';
      fleet.setNode({ ...node, isCordoned: as !== 'open', isDraining });
      // The drain was cancelled, so failed attempts to move instances no longer matter.
      if (node.isDraining && !isDraining) forgetFailures(fleet, one => one.node === name);
    });
    return {};
  },
  text: ({ node, as, by: who }) => `NODE ${quoted(node)} ${as.toUpperCase()} BY ${quoted(who)}`,
});

/** The version of a node's latest gossip fact known to the leader, and the status it carried. */
const heardShape = fields({
  name: nodeName,
  incarnation: count(),
  sequence: count(),
  standing: optional(standingShape),
});

/**
 * Records the latest gossip fact of each node, and marks nodes lost after `graceMs` of silence.
 * Such a node has already stopped its instances: it measures its lease from when it created a fact,
 * which is earlier than the log entry that records the fact.
 */
const renew = operation({
  code: 8,
  takes: {
    nodes: list(heardShape, { max: 1000 }),
    leader: nodeName,
    /**
     * Set if the leader could not receive facts recently. Restarts every live node's grace period.
     */
    isFirst: flag,
  },
  gives: {},
  apply: (draft, { nodes, leader, isFirst }) => {
    changeFleet(draft, fleet => {
      fleet.setLeader(leader);
      for (const heard of nodes) hear(fleet, heard);
      const names = new Set(nodes.map(({ name }) => name));
      for (const node of fleet.nodes())
        age(fleet, node, { isFirst, isMember: names.has(node.name) });
      balance(fleet);
    });
    return {};
  },
  text: ({ nodes }) => {
    const heard = nodes.map(({ name, standing }) => `${quoted(name)}:${standing?.level ?? 0}`);
    return `HEARD ${heard.join(' ')}`;
  },
});

type Heard = Pick<ServiceNode, 'name' | 'incarnation' | 'sequence' | 'standing'>;

function hear(fleet: Fleet, { name, incarnation, sequence, standing }: Heard): void {
  const known = fleet.node(name) ?? newNode(name);
  // A lost node may return with a new disk, and so with a lower incarnation.
  const isNews =
    incarnation === known.incarnation
      ? sequence > known.sequence
      : incarnation > known.incarnation || known.isLost;
  if (!isNews) return;
  // A node without an agent may not be fencing its old instances, so do not renew its lease.
  const isRunning = standing !== undefined;
  const { nowMs: renewedAtMs, wallMs: heardAtMs } = fleet.at;
  const renewed = isRunning ? { renewedAtMs, heardAtMs, isLost: false } : {};
  fleet.setNode({ ...known, incarnation, sequence, standing, ...renewed });
}

function age(
  fleet: Fleet,
  node: ServiceNode,
  { isFirst, isMember }: { readonly isFirst: boolean; readonly isMember: boolean },
): void {
  const { nowMs } = fleet.at;
  const silentMs = nowMs - node.renewedAtMs;
  const { graceMs, settlesAtMs } = fleet.policy;
  const isOverdue = silentMs >= graceMs && nowMs >= settlesAtMs;
  if (isFirst && !node.isLost) fleet.setNode({ ...node, renewedAtMs: nowMs });
  else if (!node.isLost && isOverdue) loseNode(fleet, node);
  else if (node.isLost && !isMember && silentMs >= dayMs && !hasAny(fleet, node)) {
    fleet.forgetNode(node.name);
  }
}

const hasAny = (fleet: Fleet, { name }: ServiceNode): boolean =>
  fleet.instances().some(({ node }) => node === name);

/** An agent's status report for an instance. Reports with a stale epoch are ignored. */
const report = operation({
  code: 9,
  takes: {
    instance: serviceName,
    epoch: count(),
    /**
     * `givenUp`: the agent stopped the instance to shut down or to fence it, so it can restart now.
     */
    is: word('running', 'healthy', 'unhealthy', 'ended', 'givenUp'),
    /** For `ended`, whether the instance exited successfully. */
    isSuccess: flag,
    addresses,
    message: byteString({ max: messageMaxBytes }),
  },
  gives: { isCurrent: flag },
  apply: (draft, told) => {
    const known = draft.get(servicesSlot).instances.get(told.instance);
    // A delayed report may arrive after the instance has exited.
    const isCurrent = known?.epoch === told.epoch && mayRun(known);
    if (!isCurrent) return { isCurrent };
    changeFleet(draft, fleet => {
      if (told.is === 'ended') noteEnd(fleet, known, told);
      else if (told.is === 'givenUp') leaveNode(fleet, known, `${known.node} gives it up`);
      // Health reports do not affect an instance that must stop.
      else if (['draining', 'stopping', 'overdue'].includes(known.state)) return;
      else if (told.is === 'healthy') becomeWell(fleet, known, told.addresses);
      else if (told.is === 'unhealthy') becomeUnwell(fleet, known, told.message);
      else if (known.state === 'starting') fleet.set({ ...known, state: 'running' });
    });
    return { isCurrent: true };
  },
  text: ({ instance, epoch, is }) => `REPORT ${quoted(instance)} ${epoch} ${is}`,
});

/**
 * Registers an agent and returns its epoch. The agent must not start instances placed before that
 * epoch, because the previous agent may already have started them.
 */
const begin = operation({
  code: 11,
  takes: { node: nodeName },
  gives: { epoch: count() },
  apply: (draft, { node: name }) => {
    const epoch = draft.nextToken();
    changeFleet(draft, fleet => {
      const known = fleet.node(name) ?? { ...newNode(name), renewedAtMs: fleet.at.nowMs };
      fleet.setNode({ ...known, agentEpoch: epoch });
    });
    return { epoch };
  },
  text: ({ node }) => `AGENT ${quoted(node)}`,
});

/**
 * Deregisters an agent that has stopped all its instances, so they can be rescheduled immediately.
 */
const leave = operation({
  code: 12,
  takes: { node: nodeName, epoch: count() },
  gives: { isCurrent: flag },
  apply: (draft, { node: name, epoch }) =>
    changeFleet(draft, fleet => {
      const node = fleet.node(name);
      // Ignore a stale epoch, because a newer agent may already be running instances.
      const isCurrent = node?.agentEpoch === epoch;
      if (isCurrent) loseNode(fleet, node);
      return { isCurrent };
    }),
  text: ({ node }) => `AGENT ${quoted(node)} LEAVES`,
});

/** Returns a copy with the defined properties of `change` applied. */
const changed = <Known extends object>(
  known: Known,
  change: { readonly [Key in keyof Known]?: Known[Key] | undefined },
): Known => ({
  ...known,
  ...Object.fromEntries(Object.entries(change).filter(([, value]) => value !== undefined)),
});

const configure = operation({
  code: 10,
  takes: { change: policyChangeShape, by },
  gives: { policy: policyShape },
  apply: (draft, { change }) =>
    changeFleet(draft, fleet => {
      const { weights, balancing, ...spans } = change;
      const before = fleet.policy;
      const policy = {
        ...changed(before, spans),
        settlesAtMs: before.settlesAtMs,
        weights: changed(before.weights, weights),
        balancing: changed(before.balancing, balancing),
      };
      // A partitioned node still uses the old timeouts, so wait for them to run out.
      if (policy.graceMs < before.graceMs) {
        policy.settlesAtMs = Math.max(before.settlesAtMs, fleet.at.nowMs + before.graceMs);
      }
      // A node must have stopped its instances before another node may start them.
      draft.demand(policy.graceMs >= 1.5 * policy.fenceMs + 500, 'graceTooShort');
      fleet.setPolicy(policy);
      return { policy };
    }),
  text: ({ by: who }) => `PLACEMENT BY ${quoted(who)}`,
});

/** Fires at most `limit` due instance timers. Returns how many fired. */
export function endDue(draft: Draft, limit: number): number {
  return changeFleet(draft, fleet => {
    const { nowMs } = fleet.at;
    const due = fleet.instances().filter(({ dueAtMs }) => dueAtMs > 0 && dueAtMs <= nowMs);
    for (const { id } of due.slice(0, limit)) {
      const one = fleet.instance(id);
      if (one !== undefined) endState(fleet, one);
    }
    return Math.min(due.length, limit);
  });
}

export const tending = { move, mark, renew, report, configure, begin, leave };
