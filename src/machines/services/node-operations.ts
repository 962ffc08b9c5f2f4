import {
  byteString,
  count,
  enumeration,
  fields,
  flag,
  list,
  optional,
} from '../../common/codec/codecs.ts';
import { featureLevels } from '../../common/feature-levels.ts';
import type { Steps } from '../../common/steps.ts';
import { quoteToken } from '../../common/tokenize.ts';
import { dayMs } from '../../common/units.ts';
import { Aborted, type Draft } from '../contract/draft.ts';
import { stepwiseOperation } from '../contract/machine.ts';
import { noResultBytes } from '../contract/memory-estimate.ts';
import { needs } from '../contract/permission.ts';
import { remedy } from '../contract/when-full.ts';
import { requester } from './deploy.ts';
import { forgetOldFailures } from './failures.ts';
import { extendGrace, releaseFromLostNodes, trackUnreachable } from './fencing.ts';
import type { Fleet } from './fleet.ts';
import { getDesiredUnit } from './fleet-view.ts';
import { addressesCodec, type Instance, mayBeRunning, messageMaxBytes } from './instance.ts';
import {
  evictInstance,
  fireInstanceTimer,
  handleExit,
  markHealthy,
  markNodeLost,
  markUnhealthy,
  resetFailures,
} from './lifecycle.ts';
import { createNode, nodeStatusCodec, type ServiceNode } from './node.ts';
import { explainRejection } from './scheduling/placement.ts';
import { rebalance } from './scheduling/rebalance.ts';
import { replaceInstance } from './scheduling/reconcile.ts';
import { observeReport } from './scheduling/scheduling-rules.ts';
import { recordDeliberateMove, spreadReplicas } from './scheduling/spread.ts';
import { vacateNode } from './scheduling/vacate.ts';
import { policyChangeCodec, policyCodec, servicesSlot } from './state.ts';
import { nodeNameCodec, serviceNameCodec } from './unit.ts';
import { changeFleet, estimateFleetChange } from './update.ts';
import { clearMoveFailures, moveWithVolumes } from './volumes/start-move.ts';
import { getWording } from './wording.ts';

/** Aborts if the instance cannot be moved now, or the target node is invalid. */
function requireMovable(fleet: Fleet, instance: Instance, to: string | undefined): void {
  const isStable = fleet.findSuccessor(instance) === undefined && instance.replaces === undefined;
  if (!isStable || !['healthy', 'unhealthy'].includes(instance.state))
    throw new Aborted('notSettled');
  if (to !== undefined && fleet.node(to) === undefined) throw new Aborted('nodeNotFound');
  if (to === instance.node) throw new Aborted(`nowhereToGo it is on ${to}`);
}

/** Moves an instance to the node `to`, or else to the best other node. */
const moveInstance = stepwiseOperation({
  code: 6,
  since: featureLevels.services,
  input: {
    /** If set, the instance must belong to this deployment. */
    deployment: optional(serviceNameCodec),
    instance: serviceNameCodec,
    to: optional(nodeNameCodec),
    by: requester,
  },
  output: {},
  permission: needs.deployServices,
  proposedBy: 'client',
  isAudited: true,
  whenFull: remedy,
  resultBytes: noResultBytes,
  cost: estimateFleetChange,
  *apply(draft, { deployment, instance: id, to, by: requestedBy }) {
    yield* changeFleet(draft, fleet => {
      const instance = fleet.instance(id);
      const desiredUnit = instance && getDesiredUnit(fleet, instance);
      const matchesDeployment = deployment === undefined || instance?.deployment === deployment;
      if (instance === undefined || desiredUnit === undefined || !matchesDeployment) {
        throw new Aborted('instanceNotFound');
      }
      if (moveWithVolumes(fleet, instance, { to, by: requestedBy, copiesData: true })) return;
      requireMovable(fleet, instance, to);
      if (fleet.findConflictingInstance(desiredUnit) !== undefined) throw new Aborted('notSettled');
      const hints = to === undefined ? { excludes: instance.node } : { only: to };
      const reason = getWording(fleet.level).moved(requestedBy);
      if (!replaceInstance(fleet, desiredUnit, instance, reason, hints)) {
        const placement = fleet.scoreNodes(desiredUnit, instance.replica, hints);
        throw new Aborted(`nowhereToGo ${explainRejection(placement)}`);
      }
      recordDeliberateMove(fleet, instance);
    });
    return {};
  },
  text: ({ instance, to = '', by: requestedBy }) =>
    `MOVE ${quoteToken(instance)} ${quoteToken(to)} BY ${quoteToken(requestedBy)}`,
});

/** Cordons, drains or reopens a node. */
const markNode = stepwiseOperation({
  code: 7,
  since: featureLevels.services,
  input: {
    node: nodeNameCodec,
    /** The node's new scheduling state. */
    as: enumeration('open', 'cordoned', 'draining'),
    by: requester,
  },
  output: {},
  permission: needs.adminOrServer,
  proposedBy: 'client',
  isAudited: true,
  whenFull: remedy,
  resultBytes: noResultBytes,
  cost: estimateFleetChange,
  *apply(draft, { node: name, as: nodeState }) {
    yield* changeFleet(draft, fleet => {
      const node = fleet.node(name);
      if (node === undefined) throw new Aborted('nodeNotFound');
      const isDraining = nodeState === 'draining';
      fleet.setNode({ ...node, isCordoned: nodeState !== 'open', isDraining });
      clearMoveFailures(fleet, name);
      // The drain was cancelled, so failed attempts to move instances no longer matter.
      if (node.isDraining && !isDraining) resetFailures(fleet, instance => instance.node === name);
    });
    return {};
  },
  text: ({ node, as: nodeState, by: requestedBy }) =>
    `NODE ${quoteToken(node)} ${nodeState.toUpperCase()} BY ${quoteToken(requestedBy)}`,
});

/**
 * A node's latest gossip update as seen by the leader: its version and the node status it carried.
 */
const nodeHeartbeatCodec = fields({
  name: nodeNameCodec,
  incarnation: count(),
  sequence: count(),
  /** The node's reported status. */
  standing: optional(nodeStatusCodec),
});

/**
 * Records the latest gossip update of each node, and marks a node lost after `graceMs` without one.
 * Such a node has already stopped its fenced instances: it measures its lease from when it produced
 * the update, which is before the log recorded it.
 */
const renewNodeLeases = stepwiseOperation({
  code: 8,
  since: featureLevels.services,
  input: {
    nodes: list(nodeHeartbeatCodec, { max: 1000 }),
    leader: nodeNameCodec,
    /**
     * Set if the leader could not receive gossip recently. Restarts the grace period of every live
     * node.
     */
    isFirst: flag,
  },
  output: {},
  permission: needs.server,
  proposedBy: 'leader',
  isAudited: false,
  whenFull: remedy,
  resultBytes: noResultBytes,
  cost: estimateFleetChange,
  *apply(draft, { nodes, leader, isFirst: restartsGracePeriod }) {
    yield* changeFleet(
      draft,
      fleet => {
        fleet.setLeader(leader);
        for (const heartbeat of nodes) recordHeartbeat(fleet, heartbeat);
        const memberNames = new Set(nodes.map(({ name }) => name));
        for (const node of fleet.nodes())
          checkNodeLiveness(fleet, node, {
            restartsGracePeriod,
            isMember: memberNames.has(node.name),
          });
        releaseFromLostNodes(fleet, (instance, reason) => evictInstance(fleet, instance, reason));
        trackUnreachable(fleet);
        forgetOldFailures(fleet);
        rebalance(fleet);
      },
      spreadFleet,
    );
    return {};
  },
  text: ({ nodes }) => {
    const loadLabels = nodes.map(
      ({ name, standing: nodeStatus }) => `${quoteToken(name)}:${nodeStatus?.level ?? 0}`,
    );
    return `HEARD ${loadLabels.join(' ')}`;
  },
});

const spreadFleet = (fleet: Fleet): Steps<void> =>
  spreadReplicas(fleet, fleet.policy, ({ instance, desiredUnit, to }) =>
    replaceInstance(fleet, desiredUnit, instance, getWording(fleet.level).spread, { only: to }),
  );

type NodeHeartbeat = Pick<ServiceNode, 'name' | 'incarnation' | 'sequence' | 'standing'>;

function recordHeartbeat(
  fleet: Fleet,
  { name, incarnation, sequence, standing: nodeStatus }: NodeHeartbeat,
): void {
  const existingNode = fleet.node(name) ?? createNode(name);
  // A lost node may return with an empty disk, which resets its restart counter (`incarnation`).
  const isNewer =
    incarnation === existingNode.incarnation
      ? sequence > existingNode.sequence
      : incarnation > existingNode.incarnation || existingNode.isLost;
  if (!isNewer) return;
  // Renew the lease only if the node runs an agent. Without one, nothing is certain to stop the
  // node's old instances.
  const hasAgent = nodeStatus !== undefined;
  const { nowMs: renewedAtMs, wallMs: heardAtMs } = fleet.at;
  const renewalFields = hasAgent ? { renewedAtMs, heardAtMs, isLost: false } : {};
  fleet.setNode({ ...existingNode, incarnation, sequence, standing: nodeStatus, ...renewalFields });
}

function checkNodeLiveness(
  fleet: Fleet,
  node: ServiceNode,
  {
    restartsGracePeriod,
    isMember,
  }: { readonly restartsGracePeriod: boolean; readonly isMember: boolean },
): void {
  const { nowMs } = fleet.at;
  const silentMs = nowMs - node.renewedAtMs;
  const { graceMs, settlesAtMs } = fleet.policy;
  const isOverdue = silentMs >= graceMs && nowMs >= settlesAtMs;
  if (restartsGracePeriod && !node.isLost) fleet.setNode({ ...node, renewedAtMs: nowMs });
  else if (!node.isLost && isOverdue) expireLease(fleet, node);
  else if (node.isLost && !isMember && silentMs >= dayMs && !hasInstances(fleet, node)) {
    fleet.removeNode(node.name);
  }
}

function expireLease(fleet: Fleet, node: ServiceNode): void {
  if (fleet.level < featureLevels.unfencedServices) markNodeLost(fleet, node);
  // Some instances may still be running. `releaseFromLostNodes` evicts those that need not stay.
  else fleet.setNode({ ...node, isLost: true });
}

const hasInstances = (fleet: Fleet, { name }: ServiceNode): boolean =>
  fleet.instances().some(({ node }) => node === name);

/** An agent's status report for an instance. Reports with a stale epoch are ignored. */
const reportInstanceStatus = stepwiseOperation({
  code: 9,
  since: featureLevels.services,
  input: {
    instance: serviceNameCodec,
    epoch: count(),
    /**
     * The instance's reported status. `givenUp` means that the agent stopped it because of a
     * shutdown or an expired node lease, so it is safe to restart now.
     */
    is: enumeration('running', 'healthy', 'unhealthy', 'ended', 'givenUp'),
    /** For `ended`, whether the instance exited successfully. */
    isSuccess: flag,
    addresses: addressesCodec,
    message: byteString({ max: messageMaxBytes }),
  },
  output: { isCurrent: flag },
  permission: needs.server,
  proposedBy: 'client',
  isAudited: false,
  whenFull: remedy,
  resultBytes: noResultBytes,
  cost: estimateFleetChange,
  *apply(draft, input) {
    const reportedInstance = draft.get(servicesSlot).instances.get(input.instance);
    // A delayed report may arrive after the instance has exited.
    const isCurrent = reportedInstance?.epoch === input.epoch && mayBeRunning(reportedInstance);
    if (!isCurrent) return { isCurrent };
    yield* changeFleet(draft, fleet => {
      const observedInstance = observeReport(fleet, reportedInstance, input);
      if (input.is === 'ended') handleExit(fleet, observedInstance, input);
      else if (input.is === 'givenUp')
        evictInstance(
          fleet,
          reportedInstance,
          getWording(fleet.level).givenUp(reportedInstance.node),
        );
      // Health reports do not affect an instance that must stop.
      else if (['draining', 'stopping', 'overdue'].includes(reportedInstance.state)) return;
      else if (input.is === 'healthy') markHealthy(fleet, reportedInstance, input.addresses);
      else if (input.is === 'unhealthy') markUnhealthy(fleet, reportedInstance, input.message);
      else if (reportedInstance.state === 'starting')
        fleet.set({ ...reportedInstance, state: 'running' });
    });
    return { isCurrent: true };
  },
  text: ({ instance, epoch, is }) => `REPORT ${quoteToken(instance)} ${epoch} ${is}`,
});

/**
 * Registers an agent and returns its epoch. The agent must not start instances placed before that
 * epoch, because the previous agent may already have started them.
 */
const registerAgent = stepwiseOperation({
  code: 11,
  since: featureLevels.services,
  input: { node: nodeNameCodec },
  output: { epoch: count() },
  permission: needs.server,
  proposedBy: 'client',
  isAudited: false,
  whenFull: remedy,
  resultBytes: noResultBytes,
  cost: estimateFleetChange,
  *apply(draft, { node: name }) {
    const epoch = draft.nextToken();
    yield* changeFleet(draft, fleet => {
      const existingNode = fleet.node(name) ?? { ...createNode(name), renewedAtMs: fleet.at.nowMs };
      fleet.setNode({ ...existingNode, agentEpoch: epoch });
    });
    return { epoch };
  },
  text: ({ node }) => `AGENT ${quoteToken(node)}`,
});

/**
 * Deregisters an agent that has stopped all its instances, so they can be rescheduled immediately.
 */
const deregisterAgent = stepwiseOperation({
  code: 12,
  since: featureLevels.services,
  input: { node: nodeNameCodec, epoch: count() },
  output: { isCurrent: flag },
  permission: needs.server,
  proposedBy: 'client',
  isAudited: false,
  whenFull: remedy,
  resultBytes: noResultBytes,
  cost: estimateFleetChange,
  apply: (draft, { node: name, epoch }) =>
    changeFleet(draft, fleet => {
      const node = fleet.node(name);
      // Ignore a stale epoch, because a newer agent may already be running instances.
      const isCurrent = node?.agentEpoch === epoch;
      if (isCurrent) markNodeLost(fleet, node);
      return { isCurrent };
    }),
  text: ({ node }) => `AGENT ${quoteToken(node)} LEAVES`,
});

/** An agent says that it still serves its instances, while its server restarts. */
const standBy = stepwiseOperation({
  code: 17,
  since: featureLevels.agentStandBy,
  input: { node: nodeNameCodec },
  output: {},
  permission: needs.server,
  proposedBy: 'client',
  isAudited: false,
  whenFull: remedy,
  resultBytes: noResultBytes,
  cost: estimateFleetChange,
  apply: (draft, { node: name }) =>
    changeFleet(draft, fleet => {
      const node = extendGrace(fleet, name);
      if (node !== undefined) fleet.setNode(node);
      return {};
    }),
  text: ({ node }) => `AGENT ${quoteToken(node)} STANDS BY`,
});

/** Starts replacements for the instances that a planned stop of their server would interrupt. */
const vacate = stepwiseOperation({
  code: 20,
  since: featureLevels.vacateNode,
  input: { node: nodeNameCodec },
  output: {},
  permission: needs.server,
  proposedBy: 'client',
  isAudited: false,
  whenFull: remedy,
  resultBytes: noResultBytes,
  cost: estimateFleetChange,
  apply: (draft, { node }) =>
    changeFleet(
      draft,
      () => ({}),
      fleet =>
        vacateNode(fleet, node, ({ instance, desiredUnit, to }) => {
          const reason = getWording(fleet.level).nodeStopping(node);
          replaceInstance(fleet, desiredUnit, instance, reason, { only: to });
        }),
    ),
  text: ({ node }) => `AGENT ${quoteToken(node)} VACATES`,
});

/** Returns a copy with the defined properties of `change` applied. */
const mergeDefined = <Base extends object>(
  base: Base,
  change: { readonly [Key in keyof Base]?: Base[Key] | undefined },
): Base => ({
  ...base,
  ...Object.fromEntries(Object.entries(change).filter(([, value]) => value !== undefined)),
});

const configurePlacement = stepwiseOperation({
  code: 10,
  since: featureLevels.services,
  input: { change: policyChangeCodec, by: requester },
  output: { policy: policyCodec },
  permission: needs.admin,
  proposedBy: 'client',
  isAudited: true,
  whenFull: remedy,
  resultBytes: noResultBytes,
  cost: estimateFleetChange,
  apply: (draft, { change }) =>
    changeFleet(draft, fleet => {
      const { weights, balancing, ...timeouts } = change;
      const previousPolicy = fleet.policy;
      const policy = {
        ...mergeDefined(previousPolicy, timeouts),
        settlesAtMs: previousPolicy.settlesAtMs,
        weights: mergeDefined(previousPolicy.weights, weights),
        balancing: mergeDefined(previousPolicy.balancing, balancing),
      };
      // A partitioned node still uses the old timeouts, so wait for them to run out.
      if (policy.graceMs < previousPolicy.graceMs) {
        policy.settlesAtMs = Math.max(
          previousPolicy.settlesAtMs,
          fleet.at.nowMs + previousPolicy.graceMs,
        );
      }
      // A node must have stopped its instances before another node may start them.
      draft.require(policy.graceMs >= 1.5 * policy.fenceMs + 500, 'graceTooShort');
      fleet.setPolicy(policy);
      return { policy };
    }),
  text: ({ by: requestedBy }) => `PLACEMENT BY ${quoteToken(requestedBy)}`,
});

/** Fires at most `limit` due instance timers. Returns how many fired. */
export function fireInstanceTimers(draft: Draft, limit: number): Steps<number> {
  return changeFleet(draft, fleet => {
    const { nowMs } = fleet.at;
    const dueInstances = fleet.instances().filter(({ dueAtMs }) => dueAtMs > 0 && dueAtMs <= nowMs);
    for (const { id } of dueInstances.slice(0, limit)) {
      const instance = fleet.instance(id);
      if (instance !== undefined) fireInstanceTimer(fleet, instance);
    }
    return Math.min(dueInstances.length, limit);
  });
}

export const nodeOperations = {
  move: moveInstance,
  mark: markNode,
  renew: renewNodeLeases,
  report: reportInstanceStatus,
  configure: configurePlacement,
  begin: registerAgent,
  leave: deregisterAgent,
  standBy,
  vacate,
};
