import { type FleetView, getDesiredUnit } from '../fleet-view.ts';
import { type Instance, mayBeRunning } from '../instance.ts';
import type { Decision, Deployment } from '../state.ts';
import { getTraits } from '../unit-traits.ts';
import { createVolume, type Placement } from './claims.ts';
import { findVolume, listDeclaredVolumes } from './groups.ts';

/**
 * Enables volume tracking, and records the volumes of existing deployments on the nodes where their
 * instances run or last ran. `decisions` is the placement history, oldest first.
 */
export function adoptExistingVolumes(fleet: FleetView, decisions: readonly Decision[]): void {
  fleet.volumes.enable();
  const lastNodes = findLastNodes(decisions);
  // An instance that has run knows best where the data is, so the first record wins.
  const instances = fleet.instances().toSorted((a, b) => getRank(a) - getRank(b));
  for (const instance of instances) {
    const { id, replica, comesFrom, prefers } = instance;
    const node = instance.node ?? comesFrom ?? lastNodes.get(id) ?? prefers;
    const desiredUnit = getDesiredUnit(fleet, instance);
    if (node !== undefined && desiredUnit !== undefined)
      adopt(fleet, { desiredUnit, replica, node }, hasRun(instance));
  }
  // A unit that is scaled to zero has no instance, and the history has no replica numbers.
  for (const { name: deployment, plan } of fleet.deployments()) {
    for (const planned of plan.units.filter(({ unit }) => unit.replicas === 0)) {
      const node = lastNodes.get(`${deployment}\0${planned.unit.name}`);
      if (node !== undefined)
        adopt(fleet, { desiredUnit: { deployment, ...planned }, replica: 0, node }, false);
    }
  }
  for (const deployment of fleet.deployments()) {
    fleet.volumes.markAdopted(deployment.name);
    adoptPreviousPlan(fleet, deployment, lastNodes);
  }
}

/** Returns the last node of each instance, and of each unit of a deployment. */
function findLastNodes(decisions: readonly Decision[]): ReadonlyMap<string, string | undefined> {
  const lastNodes = new Map<string, string | undefined>();
  for (const { deployment, unit, instance, from, to } of decisions) {
    for (const key of [instance, `${deployment}\0${unit}`])
      lastNodes.set(key, to ?? from ?? lastNodes.get(key));
  }
  return lastNodes;
}

/** Records the volumes that only a rollback mounts, if it is known where their one replica ran. */
function adoptPreviousPlan(
  fleet: FleetView,
  { name: deployment, before }: Deployment,
  lastNodes: ReadonlyMap<string, string | undefined>,
): void {
  for (const planned of before?.units ?? []) {
    const node = lastNodes.get(`${deployment}\0${planned.unit.name}`);
    if (node === undefined || planned.unit.replicas > 1) continue;
    const desiredUnit = { deployment, ...planned };
    for (const declared of getTraits(planned.unit).volumes) {
      if (declared.kind === 'volume' && findVolume(fleet, desiredUnit, 0, declared) === undefined)
        fleet.volumes.set(createVolume({ desiredUnit, replica: 0, node }, declared, ''));
    }
  }
}

const hasRun = ({ state }: Instance): boolean =>
  ['running', 'healthy', 'unhealthy'].includes(state);

function getRank(instance: Instance): number {
  if (instance.replaces !== undefined || instance.node === undefined) return 2;
  return mayBeRunning(instance) ? 0 : 1;
}

function adopt(fleet: FleetView, placement: Placement, isUsed: boolean): void {
  const { desiredUnit, replica, node } = placement;
  const { services } = desiredUnit.unit;
  for (const declared of listDeclaredVolumes(fleet, desiredUnit)) {
    const volume = findVolume(fleet, desiredUnit, replica, declared);
    if (volume?.services.some(service => services.includes(service))) continue;
    if (volume?.node === node) {
      fleet.volumes.update(volume, { services: [...volume.services, ...services] });
      continue;
    }
    // With `x-split`, units on different servers each have their own data under one name.
    const owner = volume === undefined ? '' : (services[0] ?? '');
    fleet.volumes.set({ ...createVolume(placement, declared, owner), isUsed });
  }
}
