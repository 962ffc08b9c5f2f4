import { featureLevels } from '../../common/feature-levels.ts';
import { type FleetView, getDesiredUnit, listInstances } from './fleet-view.ts';
import { encodeMessage, type Instance, mayBeRunning } from './instance.ts';
import type { ServiceNode } from './node.ts';
import type { Plan } from './state.ts';
import type { Unit } from './unit.ts';
import { getTraits, qualifyName } from './unit-traits.ts';
import { listGroupVolumes, listOwnVolumes } from './volumes/groups.ts';
import { movesAny } from './volumes/pinning.ts';
import { getWording } from './wording.ts';

/*
 * Decides which instances outlive their node's lease, and what becomes of them while that node is
 * lost. See docs/internals/orchestrator.md. The rules and the message are replicated state.
 */

/** Why an instance keeps running after its node's lease has expired. */
type Exemption = 'volume' | 'replicas' | 'optOut';

const servingStates: readonly Instance['state'][] = ['healthy', 'unhealthy'];
const startedStates: readonly Instance['state'][] = [...servingStates, 'running'];
const wantedStates: readonly Instance['state'][] = [...startedStates, 'starting'];

/** Whether the agent lets the instance run without a lease. */
export function outlivesLease(fleet: FleetView, instance: Instance): boolean {
  // Below this level, the cluster takes the instances of a lost node for stopped.
  if (fleet.level < featureLevels.unfencedServices)
    return getDesiredUnit(fleet, instance)?.unit.mayOverlap === true;
  return findExemption(fleet, instance) !== undefined;
}

function findExemption(fleet: FleetView, instance: Instance): Exemption | undefined {
  const { deployment, replica, node } = instance;
  const desiredUnit = getDesiredUnit(fleet, instance);
  if (desiredUnit === undefined) return undefined;
  const ownVolumes = listOwnVolumes(fleet, desiredUnit, replica);
  const volumes =
    ownVolumes.length > 0 ? ownVolumes : listGroupVolumes(fleet, desiredUnit, replica);
  const move = fleet.volumes.getMove(deployment);
  // A move that can still be rolled back may start the instance on either copy.
  const isMoving = move !== undefined && !move.hasServed && movesAny(move, volumes);
  if (!isMoving && volumes.some(volume => volume.node === node)) return 'volume';
  if (desiredUnit.unit.mayOverlap) return 'optOut';
  const plan = fleet.deployment(deployment)?.plan;
  return !isMoving && plan && isReplicated(desiredUnit.unit, plan) ? 'replicas' : undefined;
}

/** Whether a unit has several replicas and comes from a standard Compose file. */
function isReplicated(unit: Unit, { source }: Pick<Plan, 'source'>): boolean {
  if (unit.replicas < 2) return false;
  // Only the specifications of containers show their dialect. Any doubt leaves a process fenced.
  const isStandardSource = source.includes('x-service-type') && !source.includes('ServiceType');
  return getTraits(unit).sharesNetworks || isStandardSource;
}

/** Lists the units of a file that stop without a majority, unless their images declare volumes. */
export function listFencedUnits(units: readonly Unit[], source: Plan['source']): readonly Unit[] {
  const mounts = units.flatMap(unit => getTraits(unit).volumes);
  const writtenNames = new Set(mounts.filter(({ isReader }) => !isReader).map(qualifyName));
  const hasData = (unit: Unit): boolean =>
    getTraits(unit).volumes.some(volume => writtenNames.has(qualifyName(volume)));
  return units.filter(
    unit =>
      unit.replicas > 0 && !unit.mayOverlap && !hasData(unit) && !isReplicated(unit, { source }),
  );
}

/**
 * Whether an instance keeps its assignment while its node is lost. It may still be running, and
 * cannot start anywhere else, so giving it up would only restart it when the node returns.
 */
export function staysOnLostNode(fleet: FleetView, instance: Instance): boolean {
  const exemption = findExemption(fleet, instance);
  const desiredUnit = getDesiredUnit(fleet, instance);
  if (exemption === undefined || desiredUnit === undefined) return false;
  // Also one that is stopping: its successor must not mount the volume before it has exited.
  if (exemption === 'volume') return true;
  const { id, deployment, replica, node, state, replaces } = instance;
  const isInReplacement =
    replaces !== undefined || listInstances(fleet, deployment).some(other => other.replaces === id);
  if (!servingStates.includes(state) || isInReplacement) return false;
  if (listGroupVolumes(fleet, desiredUnit, replica).length > 0) return false;
  return (
    fleet.scoreCandidates(desiredUnit, replica, other => other !== node).bestNode === undefined
  );
}

/**
 * Returns a node with a new grace period and without drivers, so that it keeps its instances and gets
 * no others. An agent without its server starts and stops nothing, so the result is undefined if the
 * cluster waits for that. A later loss never weakens fencing: the agent's lease is not extended.
 */
export function extendGrace(fleet: FleetView, name: string): ServiceNode | undefined {
  const node = fleet.node(name);
  const needsServer = (instance: Instance): boolean =>
    instance.node === name &&
    mayBeRunning(instance) &&
    !(startedStates.includes(instance.state) && outlivesLease(fleet, instance));
  if (node === undefined || node.isLost || fleet.instances().some(needsServer)) return undefined;
  const standing = node.standing && { ...node.standing, drivers: [] };
  return { ...node, standing, renewedAtMs: fleet.at.nowMs };
}

/** Calls `evict` for each instance on a lost node that no longer has a reason to stay there. */
export function releaseFromLostNodes(
  fleet: FleetView,
  evict: (instance: Instance, reason: string) => void,
): void {
  const lostNodes = fleet.nodes().flatMap(({ name, isLost }) => (isLost ? name : []));
  if (lostNodes.length === 0) return;
  for (const { id } of fleet.instances().filter(({ node = '' }) => lostNodes.includes(node))) {
    // Read the instance again, because an earlier eviction may have changed it.
    const instance = fleet.instance(id);
    if (instance !== undefined && mayBeRunning(instance) && !staysOnLostNode(fleet, instance))
      evict(instance, getWording(fleet.level).nodeLost(instance.node ?? ''));
  }
}

const describeUnreachable = (node: string) =>
  encodeMessage(
    `waiting for ${node}, which is down or unreachable; the instance may still run there`,
  );

/** Whether the instance's health is unknown, because its node is or was lost. */
export const isUnreachable = ({ state, dueAtMs, message, node = '' }: Instance): boolean =>
  state === 'unhealthy' && dueAtMs === 0 && message === describeUnreachable(node);

/**
 * Marks the instances that stay on lost nodes as unhealthy, without a deadline. Once a node is back,
 * its agent has the usual time to report them healthy.
 */
export function trackUnreachable(fleet: FleetView): void {
  for (const instance of fleet.instances()) {
    const { node, state } = instance;
    if (node === undefined || !wantedStates.includes(state)) continue;
    const isLost = fleet.node(node)?.isLost === true;
    if (isLost === isUnreachable(instance)) continue;
    if (isLost) {
      const message = describeUnreachable(node);
      fleet.set({ ...instance, state: 'unhealthy', dueAtMs: 0, message });
      continue;
    }
    const dueAtMs = fleet.at.nowMs + (getDesiredUnit(fleet, instance)?.unit.startMaxMs ?? 0);
    const message = encodeMessage(`waiting for a report from ${node}, which is reachable again`);
    fleet.set({ ...instance, dueAtMs, message });
  }
}
