import type { PersistentMap } from '../../common/collections/persistent-map.ts';
import type { ApplyPoint } from '../contract/draft.ts';
import type { DeploymentImages } from './images/pin.ts';
import type { Instance } from './instance.ts';
import type { ServiceNode } from './node.ts';
import type { PlacementResult } from './scheduling/placement.ts';
import type { Decision, Deployment, DeploymentProgress } from './state.ts';
import type { Unit } from './unit.ts';
import { findReplicaSpec } from './updates/fallback.ts';
import type { Update } from './updates/record.ts';
import type { VolumeTable } from './volumes/volume-table.ts';

/**
 * The desired specification and version of a unit: a group of services that run together on one
 * node.
 */
export type DesiredUnit = {
  readonly deployment: string;
  readonly unit: Unit;
  readonly version: number;
};

/** The part of the services state that the rules for volumes, dependencies and updates work on. */
export type FleetView = {
  readonly volumes: VolumeTable;
  progress: PersistentMap<DeploymentProgress>;
  images: PersistentMap<DeploymentImages>;
  /** The cluster's feature level. */
  readonly level: number;
  readonly at: Pick<ApplyPoint, 'nowMs' | 'wallMs'>;
  nextToken(): number;
  deployment(name: string): Deployment | undefined;
  deployments(): readonly Deployment[];
  setDeployment(name: string, deployment: Deployment): void;
  update(deployment: string): Update | undefined;
  /** Returns all updates in the order of their deployments' names. */
  updates(): readonly Update[];
  setUpdate(deployment: string, update: Update | undefined): void;
  node(name: string): ServiceNode | undefined;
  nodes(): readonly ServiceNode[];
  instance(id: string): Instance | undefined;
  /** Returns all instances in ID order. */
  instances(): readonly Instance[];
  set(instance: Instance): void;
  /** Scores the candidate nodes for a replica, regardless of its volumes and dependencies. */
  scoreCandidates(
    desiredUnit: DesiredUnit,
    replica: number,
    isCandidate: (node: string) => boolean,
  ): PlacementResult;
  recordDecision(
    subject: Pick<Instance, 'deployment' | 'unit' | 'id'>,
    details: Pick<Decision, 'from' | 'to' | 'why' | 'scores'>,
  ): void;
};

export const listInstances = (fleet: FleetView, deployment: string): readonly Instance[] =>
  fleet.instances().filter(instance => instance.deployment === deployment);

/**
 * Returns the specification that the instance should run, or undefined if its services were removed
 * from the deployment. Without `replica`, it is that of the current plan.
 */
export function getDesiredUnit(
  fleet: FleetView,
  subject: Pick<Instance, 'deployment' | 'unit'> & { readonly replica?: number },
): DesiredUnit | undefined {
  const { deployment } = subject;
  const plannedUnit = findReplicaSpec(
    fleet.deployment(deployment),
    fleet.update(deployment),
    subject,
  );
  return plannedUnit && { deployment, ...plannedUnit };
}
