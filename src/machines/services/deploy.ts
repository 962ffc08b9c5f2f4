import type { ValueOf } from '../../common/codec/codec.ts';
import {
  byteString,
  count,
  fields,
  flag,
  list,
  optional,
  text,
} from '../../common/codec/codecs.ts';
import { featureLevels } from '../../common/feature-levels.ts';
import type { Steps } from '../../common/steps.ts';
import { quoteToken } from '../../common/tokenize.ts';
import { Aborted, type Draft } from '../contract/draft.ts';
import { stepwiseOperation } from '../contract/machine.ts';
import { noResultBytes, resultWeights } from '../contract/memory-estimate.ts';
import { needs } from '../contract/permission.ts';
import { refused, remedy, remedyWithReserve, unlimitedQuota } from '../contract/when-full.ts';
import { requireIndependent } from './dependencies.ts';
import type { Fleet } from './fleet.ts';
import {
  inheritPins,
  keepImageUpdates,
  listPlannedUnits,
  unpinFailedUnits,
} from './images/rules.ts';
import { isTerminating, messageMaxBytes } from './instance.ts';
import { resetFailures } from './lifecycle.ts';
import { getPortsLevel, requirePortsAvailable } from './published-ports.ts';
import { restartExited } from './scheduling/restart-exited.ts';
import { forgetDeployment } from './scheduling/scheduling-rules.ts';
import { getSpecLevel } from './spec-level.ts';
import { type Deployment, type Plan, servicesSlot, sourceMaxBytes } from './state.ts';
import {
  nodeNameCodec,
  replicasMax,
  serviceNameCodec,
  type Unit,
  unitCodec,
  unitsPerDeploymentMax,
} from './unit.ts';
import { findLimitViolation } from './unit-traits.ts';
import { changeFleet, estimateFleetChange, estimatePlacement } from './update.ts';
import { beginUpdates } from './updates/begin.ts';
import {
  chooseRollbackTarget,
  findRollbackTarget,
  isSameUnitSpec,
} from './updates/rollback-target.ts';
import { recoverVolumes } from './volumes/recovery.ts';

export const deploymentsMax = 1000;
export const instancesMax = 10_000;
/** The requester's name, for display. */
export const requester = text({ max: 100 });

/** The placement of a deployment's first 100 instances. */
const placementsCodec = list(
  fields({
    unit: serviceNameCodec,
    instance: serviceNameCodec,
    /** Undefined if the instance is pending; `message` gives the reason. */
    node: optional(nodeNameCodec),
    /** The node's load level at the time of placement. */
    level: count(),
    message: byteString({ max: messageMaxBytes }),
  }),
  { max: 100 },
);

function listPlacements(draft: Draft, name: string): ValueOf<typeof placementsCodec> {
  const { instances, nodes } = draft.get(servicesSlot);
  const placements: ValueOf<typeof placementsCodec>[number][] = [];
  for (const [id, { deployment, unit, node, message, state }] of instances.entries()) {
    if (deployment !== name || isTerminating({ state }) || placements.length === 100) continue;
    const level = nodes.get(node ?? '')?.standing?.level ?? 0;
    placements.push({ unit, instance: id, node, level, message });
  }
  return placements;
}

/** The desired state of a deployment. */
export const deploymentSpecFields = {
  name: serviceNameCodec,
  units: list(unitCodec, { max: unitsPerDeploymentMax }),
  source: byteString({ max: sourceMaxBytes }),
  by: requester,
};
type DeploymentSpec = {
  readonly name: string;
  readonly units: readonly Unit[];
  readonly source: Plan['source'];
  readonly by: string;
};

/**
 * Sets a deployment's desired state, and returns whether it changed. Instances whose specification
 * is unchanged keep running. May throw `Aborted`.
 */
export function applyDeployment(
  fleet: Fleet,
  { name, units, source, by: requester }: DeploymentSpec,
  featureLevel: number,
  kind: 'update' | 'rollback' = 'update',
): boolean {
  const existingDeployment = fleet.deployment(name);
  if (new Set(units.map(unit => unit.name)).size < units.length) throw new Aborted('doubleUnit');
  const otherDeployments = fleet.deployments().filter(other => other.name !== name);
  if (otherDeployments.length >= deploymentsMax) throw new Aborted('tooManyDeployments');
  const limitViolation = fleet.volumes.isEnabled ? findLimitViolation(units) : undefined;
  if (limitViolation !== undefined) throw new Aborted(limitViolation);
  requirePortsAvailable(fleet, name, units, featureLevel);
  for (const { driver } of units) requireDriver(fleet, driver);
  // Also reuse versions from the previous plan: on a rollback, its instances may still be running.
  const existingUnits = listPlannedUnits(existingDeployment);
  const plan: Plan = {
    source,
    units: units.map(unit => {
      const matchingUnit = existingUnits.find(other => isSameUnitSpec(other.unit, unit));
      return { unit, version: matchingUnit?.version ?? fleet.nextToken() };
    }),
  };
  enforceInstanceLimit(fleet, name, plan);
  const isNewPlan = existingDeployment === undefined || !isSamePlan(existingDeployment.plan, plan);
  if (isNewPlan) {
    const before =
      existingDeployment &&
      chooseRollbackTarget(fleet, existingDeployment, plan, kind === 'rollback');
    fleet.setDeployment(name, { name, plan, before, by: requester, changedAtMs: fleet.at.wallMs });
    recoverVolumes(fleet, name);
  }
  if (kind === 'update') unpinFailedUnits(fleet, name);
  const hasResumed = beginUpdates(fleet, existingDeployment, kind);
  const hasRestarted = kind === 'update' && restartExited(fleet, name);
  if (!isNewPlan && !hasResumed && !hasRestarted) return false;
  resetFailures(fleet, ({ deployment }) => deployment === name);
  return true;
}

/** Applies a deployed file. See `applyDeployment`. */
export function applyFile(fleet: Fleet, spec: DeploymentSpec, featureLevel: number): boolean {
  const units = keepImageUpdates(fleet, spec.name, spec.units);
  return applyDeployment(fleet, { ...spec, units }, featureLevel);
}

/** Aborts if every agent has reported its drivers and none supports this one. */
function requireDriver(fleet: Fleet, driver: string): void {
  const nodeStatuses = fleet
    .nodes()
    .flatMap(({ standing }) => (standing === undefined ? [] : standing));
  const haveAllReported =
    nodeStatuses.length > 0 && nodeStatuses.every(({ drivers }) => drivers.length > 0);
  if (!haveAllReported || nodeStatuses.some(({ drivers }) => drivers.includes(driver))) return;
  const notes = nodeStatuses.flatMap(({ driverNotes }) => driverNotes);
  const { note = '' } = notes.find(entry => entry.driver === driver) ?? {};
  throw new Aborted(`noDriver ${driver} ${note}`.trimEnd());
}

/** Aborts if the plan would exceed the cluster-wide instance limit. */
function enforceInstanceLimit(fleet: Fleet, name: string, plan: Plan): void {
  const otherDeployments = fleet.deployments().filter(other => other.name !== name);
  const plans = [...otherDeployments.map(other => other.plan), plan];
  const replicaCount = plans.reduce((sum, entry) => sum + countReplicas(entry), 0);
  if (replicaCount > instancesMax) throw new Aborted('tooManyInstances');
}

const countReplicas = ({ units }: Plan): number =>
  units.reduce((sum, { unit: { replicas } }) => sum + replicas, 0);

const isSamePlan = (plan: Plan, other: Plan): boolean =>
  plan.units.length === other.units.length &&
  plan.units.every(({ unit, version }, index) => {
    const otherUnit = other.units[index];
    const { replicas, content } = otherUnit?.unit ?? {};
    // Units of one version can differ in their update policies, which are part of the content.
    return otherUnit?.version === version && replicas === unit.replicas && content === unit.content;
  });

export const deploy = stepwiseOperation({
  code: 1,
  since: featureLevels.services,
  inputLevel: ({ units }) => Math.max(getPortsLevel(units), getSpecLevel(units)),
  input: deploymentSpecFields,
  output: { isChanged: flag, placed: placementsCodec },
  permission: needs.deployServices,
  proposedBy: 'client',
  isAudited: true,
  whenFull: refused,
  resultBytes: ({ placed }) => placed.length * resultWeights.object,
  cost: ({ units }, states) =>
    estimatePlacement(
      units.reduce((sum, { replicas }) => sum + replicas, 0),
      states,
    ),
  *apply(draft, input) {
    const isChanged = yield* changeFleet(draft, fleet => applyFile(fleet, input, draft.level));
    return { isChanged, placed: listPlacements(draft, input.name) };
  },
  text: ({ name, units, by: requestedBy }) =>
    `DEPLOY ${[name, ...units.map(unit => unit.name)].map(quoteToken).join(' ')} BY ${quoteToken(requestedBy)}`,
});

/** Removes a deployment and stops its instances. */
export const removeDeployment = stepwiseOperation({
  code: 2,
  since: featureLevels.services,
  input: { name: serviceNameCodec, by: requester },
  output: { wasThere: flag },
  permission: needs.deployServices,
  proposedBy: 'client',
  isAudited: true,
  whenFull: remedyWithReserve,
  resultBytes: noResultBytes,
  cost: estimateFleetChange,
  *apply(draft, { name }) {
    const didExist = draft.get(servicesSlot).deployments.has(name);
    if (didExist) {
      yield* changeFleet(draft, fleet => {
        fleet.setDeployment(name, undefined);
        forgetDeployment(fleet, name, draft.level);
      });
    }
    return { wasThere: didExist };
  },
  text: ({ name, by: requestedBy }) => `UNDEPLOY ${quoteToken(name)} BY ${quoteToken(requestedBy)}`,
});

export function requireDeployment(fleet: Fleet, name: string): Deployment {
  const existingDeployment = fleet.deployment(name);
  if (existingDeployment === undefined) throw new Aborted('deploymentNotFound');
  return existingDeployment;
}

type UnitSelection = {
  readonly name: string;
  readonly service: string | undefined;
  /** The new replica count, when scaling. */
  readonly replicas?: number;
  readonly by: string;
};

/**
 * Updates the deployment's unit (group of co-located services) that contains `service`, or all its
 * units if `service` is undefined.
 */
function changeUnits(
  draft: Draft,
  { name, service, replicas, by: requestedBy }: UnitSelection,
  change: (fleet: Fleet, unit: Plan['units'][number]) => Plan['units'][number],
): Steps<void> {
  return changeFleet(draft, fleet => {
    const deployment = requireDeployment(fleet, name);
    const { plan, before: previousPlan } = deployment;
    const isSelected = ({ services }: Unit): boolean =>
      service === undefined || services.includes(service);
    if (!plan.units.some(({ unit }) => isSelected(unit))) throw new Aborted('serviceNotFound');
    if (service !== undefined) requireIndependent(fleet, name, service, replicas);
    const units = plan.units.map(entry => (isSelected(entry.unit) ? change(fleet, entry) : entry));
    const updatedPlan = { ...plan, units };
    enforceInstanceLimit(fleet, name, updatedPlan);
    // A restart does not replace the rollback target.
    const isRescaled = units.some(
      ({ unit }, index) => unit.replicas !== plan.units[index]?.unit.replicas,
    );
    const changedAtMs = fleet.at.wallMs;
    fleet.setDeployment(name, {
      name,
      before: isRescaled ? chooseRollbackTarget(fleet, deployment, updatedPlan) : previousPlan,
      by: requestedBy,
      changedAtMs,
      plan: updatedPlan,
    });
    inheritPins(fleet, name, plan);
    if (replicas === undefined) beginUpdates(fleet, deployment, 'restart');
    resetFailures(fleet, instance => instance.deployment === name);
  });
}

const scaleOperation = stepwiseOperation({
  code: 3,
  since: featureLevels.services,
  input: {
    name: serviceNameCodec,
    service: serviceNameCodec,
    replicas: count({ max: replicasMax }),
    by: requester,
  },
  output: { placed: placementsCodec },
  permission: needs.deployServices,
  proposedBy: 'client',
  isAudited: true,
  whenFull: {
    ...remedy,
    // Scaling down can grow the state at first: an earlier level keeps the previous plan for a rollback.
    quotaFactor: (_, draft) =>
      draft.get(servicesSlot).instances.size > draft.before(servicesSlot).instances.size
        ? 1
        : unlimitedQuota,
  },
  resultBytes: ({ placed }) => placed.length * resultWeights.object,
  cost: ({ replicas }, states) => estimatePlacement(replicas, states),
  *apply(draft, input) {
    const { replicas } = input;
    yield* changeUnits(draft, input, (_, { unit, version }) => ({
      version,
      unit: { ...unit, replicas },
    }));
    return { placed: listPlacements(draft, input.name) };
  },
  text: ({ name, service, replicas, by: requestedBy }) =>
    `SCALE ${quoteToken(name)} ${quoteToken(service)} ${replicas} BY ${quoteToken(requestedBy)}`,
});

/** Performs a rolling restart by assigning a new version, which replaces the instances. */
const restartOperation = stepwiseOperation({
  code: 4,
  since: featureLevels.services,
  input: { name: serviceNameCodec, service: optional(serviceNameCodec), by: requester },
  output: {},
  permission: needs.deployServices,
  proposedBy: 'client',
  isAudited: true,
  whenFull: remedy,
  resultBytes: noResultBytes,
  cost: estimateFleetChange,
  *apply(draft, input) {
    yield* changeUnits(draft, input, (fleet, { unit }) => ({ unit, version: fleet.nextToken() }));
    return {};
  },
  text: ({ name, service = '', by: requestedBy }) =>
    `RESTART ${quoteToken(name)} ${quoteToken(service)} BY ${quoteToken(requestedBy)}`,
});

/** Swaps the current and previous plans, so a second rollback undoes the first. */
const rollBack = stepwiseOperation({
  code: 5,
  since: featureLevels.services,
  input: { name: serviceNameCodec, by: requester },
  output: { placed: placementsCodec },
  permission: needs.deployServices,
  proposedBy: 'client',
  isAudited: true,
  whenFull: refused,
  resultBytes: ({ placed }) => placed.length * resultWeights.object,
  cost: estimateFleetChange,
  *apply(draft, { name, by: requestedBy }) {
    yield* changeFleet(draft, fleet => {
      const previousPlan = findRollbackTarget(fleet.level, requireDeployment(fleet, name));
      if (previousPlan === undefined) throw new Aborted('nothingBefore');
      applyDeployment(
        fleet,
        {
          name,
          units: previousPlan.units.map(({ unit }) => unit),
          source: previousPlan.source,
          by: requestedBy,
        },
        draft.level,
        'rollback',
      );
    });
    return { placed: listPlacements(draft, name) };
  },
  text: ({ name, by: requestedBy }) => `ROLLBACK ${quoteToken(name)} BY ${quoteToken(requestedBy)}`,
});

export const deploymentOperations = {
  deploy,
  remove: removeDeployment,
  scale: scaleOperation,
  restart: restartOperation,
  rollBack,
};
