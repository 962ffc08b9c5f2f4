import { discoveryMutants } from './discovery-mutants.ts';
import { fencingMutants } from './fencing-mutants.ts';
import { inFile, type Mutant, withFocus } from './mutant.ts';

/** These mutants are checked against the services reference model instead of the simulator. */
const serviceMutant = withFocus('services');
/** These mutants are checked with simulation seeds that run agents. */
const fleetMutant = withFocus('fleet');

const nodeOperations = 'machines/services/node-operations.ts';
const deploying = 'machines/services/deploy.ts';
const restartExited = 'machines/services/scheduling/restart-exited.ts';
const lifecycle = 'machines/services/lifecycle.ts';
const reconcile = 'machines/services/scheduling/reconcile.ts';
const publishedPorts = 'machines/services/published-ports.ts';
const unit = 'machines/services/unit.ts';
const fleet = 'machines/services/fleet.ts';
const placement = 'machines/services/scheduling/placement.ts';
const balance = 'machines/services/scheduling/rebalance.ts';
const spread = 'machines/services/scheduling/spread.ts';
const vacate = 'machines/services/scheduling/vacate.ts';
const lease = 'host/services/node-lease.ts';
const agent = 'orchestrator/agent/agent.ts';
const watchdog = 'orchestrator/watchdog/watchdog.ts';

/** Mutants of service placement, updates and fencing. */
export const serviceMutants: readonly Mutant[] = [
  serviceMutant(
    'a deploy restarts exited instances below its feature level',
    inFile(
      restartExited,
      'fleet.level < featureLevels.updatePolicies',
      'fleet.level < featureLevels.updatePolicies - 1',
    ),
  ),
  serviceMutant(
    'a deploy restarts instances that still run',
    inFile(restartExited, "state === 'stopped' ||", "state !== 'failed' ||"),
  ),
  serviceMutant(
    'replicas are spread below the feature level',
    inFile(placement, 'featureLevel >= featureLevels.spreadReplicas && ', ''),
  ),
  serviceMutant(
    'an update counts the instance that it replaces',
    inFile(placement, ' - leavingCount;', ';'),
  ),
  serviceMutant(
    'spreading stops a replica before its replacement runs',
    inFile(spread, ".unit.order !== 'startFirst'", '.unit.order === undefined'),
  ),
  serviceMutant(
    'a vacated node starts a second replacement',
    inFile(vacate, ' && !replacedIds.has(id)', ''),
  ),
  serviceMutant(
    'a vacated node moves an instance that must stop first',
    inFile(vacate, ' || !canStartFirst(fleet, desiredUnit, replica)', ''),
  ),
  serviceMutant(
    'spreading undoes a requested move',
    inFile(spread, ' && !vacatedNodes.has(node)', ''),
  ),
  serviceMutant(
    'rebalancing takes the last replica off a node',
    inFile(balance, 'if (crowdedUnits.has(unitKey(instance))) continue;', ''),
  ),
  serviceMutant(
    'a restart resolves the tag of its image again',
    inFile(deploying, 'inheritPins(fleet, name, plan);', ''),
  ),
  serviceMutant(
    'a rollback resolves the tag of its image again',
    inFile(deploying, "if (kind === 'update') unpinFailedUnits", 'unpinFailedUnits'),
  ),
  serviceMutant(
    'a second agent adds a moved tag to the pin',
    inFile('machines/services/images/rules.ts', 'pin && isAlternative &&', 'pin &&'),
  ),
  ...discoveryMutants,
  ...fencingMutants,
  serviceMutant(
    'an agent report with a stale epoch is accepted',
    inFile(
      nodeOperations,
      'reportedInstance?.epoch === input.epoch && ',
      'reportedInstance !== undefined && ',
    ),
  ),
  serviceMutant(
    'a replacement takes over before it is healthy',
    inFile(
      nodeOperations,
      "fleet.set({ ...reportedInstance, state: 'running' });",
      'markHealthy(fleet, reportedInstance, input.addresses);',
    ),
  ),
  serviceMutant(
    'a failed replacement also removes the serving instance',
    inFile(
      lifecycle,
      'fleet.set({ ...predecessor, failures: failureCount, dueAtMs, message: encodeMessage(reason) });',
      'fleet.remove(predecessor);',
    ),
  ),
  serviceMutant(
    'a restarted database moves away from its volume',
    inFile(reconcile, 'prefers: instance.node, after: instance', 'after: instance'),
  ),
  serviceMutant(
    'a failing replica blocks a node drain',
    inFile(reconcile, 'version === this.#version ? 0 : this.#failingCount', 'this.#failingCount'),
  ),
  fleetMutant(
    'a service moved to another unit starts before its old instance stops',
    inFile(fleet, 'services.some(service => unit.services.includes(service))', 'false'),
  ),
  serviceMutant(
    'rebalancing moves a service back without the extended cooldown',
    inFile(balance, 'const reversalCooldownFactor = 10;', 'const reversalCooldownFactor = 1;'),
  ),
  serviceMutant(
    'a brief load imbalance moves a service',
    inFile(balance, 'nowMs - (imbalanceSinceMs ?? nowMs) < imbalanceMinMs', 'imbalanceMinMs < 0'),
  ),
  serviceMutant(
    'rebalancing moves a service although that only reverses the imbalance',
    inFile(
      balance,
      '2 * loadPerInstance - getLoadGap(mostLoadedNode, leastLoadedNode)',
      '0 * loadPerInstance',
    ),
  ),
  serviceMutant(
    'two deployments publish the same port',
    inFile(publishedPorts, 'if (usedPorts.has(port)) throw', 'if (port === 0) throw'),
  ),
  serviceMutant(
    'an instance with published ports stops before proxies switch over',
    inFile(unit, 'Math.max(drainMs, routePropagationMs)', 'drainMs'),
  ),
  serviceMutant(
    'stopping instances count towards the load of a node',
    inFile(placement, '  if (isTerminating(instance)) return;\n', ''),
  ),
  serviceMutant(
    'the memory of a stopping instance is reassigned too early',
    inFile(
      fleet,
      '!mayBeRunning(instance)) return;',
      "!mayBeRunning(instance) || instance.state === 'stopping') return;",
    ),
  ),
  serviceMutant(
    'a briefly fenced database restarts on a node without its data',
    inFile(
      lifecycle,
      "if (hasAgentRestarted || isLost || desiredUnit.unit.order === 'startFirst') {",
      'if (instance !== undefined) {',
    ),
  ),
  serviceMutant(
    'a rolled-back version replaces the serving instance',
    inFile(
      reconcile,
      'isReplacing && instance.version !== version',
      'isReplacing && version === 0',
    ),
  ),
  serviceMutant(
    'an instance that cannot be placed blocks the rolling update',
    inFile(reconcile, "return fleet.instance(instance.id)?.state !== 'pending';", 'return true;'),
  ),
  serviceMutant(
    'all instances of a service are replaced at once',
    inFile(
      reconcile,
      'if (isBudgetExhausted || isInBackoff) return false;',
      'if (isInBackoff) return false;',
    ),
  ),
  serviceMutant(
    'a draining node keeps its instances',
    inFile(reconcile, 'return mustLeave ? ', 'return mustLeave && instance.node === undefined ? '),
  ),
  serviceMutant(
    'gossip from an older incarnation renews a node lease',
    inFile(nodeOperations, 'incarnation > existingNode.incarnation || existingNode.isLost', 'true'),
  ),
  serviceMutant(
    'an instance that missed its start deadline is replaced before it stops',
    inFile(
      lifecycle,
      "      fleet.set({ ...instance, state: 'overdue', dueAtMs: 0 });",
      "      fleet.set({ ...instance, state: 'failed', dueAtMs: fleet.at.nowMs });",
    ),
  ),
  serviceMutant(
    'a leave request from the previous agent is applied to the new agent',
    inFile(nodeOperations, 'node?.agentEpoch === epoch;', 'node !== undefined;'),
  ),
  serviceMutant(
    'a stop-first replacement does not record the node it came from',
    inFile(reconcile, 'comesFrom: instance.node, ', ''),
  ),
  serviceMutant(
    'a deployment is accepted although no server has its driver',
    inFile(deploying, 'if (!haveAllReported || ', 'if (haveAllReported || '),
  ),
  fleetMutant(
    'an agent trusts a lease from before a reboot',
    inFile(agent, 'savedState?.boot === boot;', 'savedState !== undefined;'),
  ),
  fleetMutant(
    'a node counts its lease from when it learns of the renewal',
    inFile(
      lease,
      'return isSampleTrusted ? sample.atMs : undefined;',
      'return isSampleTrusted ? host.now() : undefined;',
    ),
  ),
  fleetMutant(
    'services are reassigned before their node has fenced them',
    inFile('machines/services/state.ts', 'graceMs: 8000,', 'graceMs: 2500,'),
  ),
  serviceMutant(
    'a shortened grace period applies before nodes learn of it',
    inFile(nodeOperations, 'silentMs >= graceMs && nowMs >= settlesAtMs', 'silentMs >= graceMs'),
    inFile(nodeOperations, 'const { graceMs, settlesAtMs }', 'const { graceMs }'),
  ),
  serviceMutant(
    'an instance fenced by its node counts as failed',
    inFile(
      nodeOperations,
      "input.is === 'ended')",
      "input.is === 'ended' || input.is === 'givenUp')",
    ),
  ),
  fleetMutant(
    'an agent does not stop instances when its lease expires',
    inFile(
      agent,
      "if (!task.mayOverlap) task.giveUp('kill');",
      "if (task.mayOverlap) task.giveUp('kill');",
    ),
  ),
  fleetMutant(
    'the watchdog kills instances that started under a renewed lease',
    inFile(
      watchdog,
      'const lease = this.#readExpiredLease();',
      'const lease = this.#environment.readLease() ?? this.#readExpiredLease();',
    ),
  ),
  fleetMutant(
    'the watchdog exits although a driver has not responded',
    inFile(watchdog, '.catch(() => false)', '.catch(() => true)'),
  ),
  fleetMutant(
    'a new agent restarts instances that the previous agent stopped',
    inFile(agent, ' && epoch > this.#registeredEpoch', ''),
  ),
  fleetMutant(
    'an agent counts its lease from the response instead of the request',
    inFile(agent, 'sentAtMs + response.leaseMs', 'this.#options.now() + 2 * response.leaseMs'),
    inFile(agent, '    const sentAtMs = this.#options.now();\n', ''),
  ),
];
