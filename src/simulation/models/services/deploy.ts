import { encode } from '../../../common/codec/codec.ts';
import type { Operation } from '../../../machines/runtime/registry.ts';
import { restartExited } from '../../../machines/services/scheduling/restart-exited.ts';
import type { Plan } from '../../../machines/services/state.ts';
import { type Unit, unitCodec } from '../../../machines/services/unit.ts';
import { beginUpdates } from '../../../machines/services/updates/begin.ts';
import { withoutPolicies } from '../../../machines/services/updates/policy.ts';
import { chooseRollbackTarget } from '../../../machines/services/updates/rollback-target.ts';
import { recoverVolumes } from '../../../machines/services/volumes/recovery.ts';
import type { ModelDraft } from '../model-draft.ts';
import { isLeaving, ServicesDraft } from './data.ts';

type OperationOf<Name extends Operation['op']> = Extract<Operation, { readonly op: Name }>;

const fingerprintUnit = (unit: Unit): string =>
  encode(unitCodec, { ...withoutPolicies(unit), replicas: 1 }).toString('hex');

export function deploy(
  services: ServicesDraft,
  request: Omit<OperationOf<'services.deploy'>, 'op'>,
  kind: 'update' | 'rollback' = 'update',
): boolean {
  const { name, units, source, by: author } = request;
  const { draft, deployments } = services;
  draft.require(new Set(units.map(unit => unit.name)).size === units.length, 'doubleUnit');
  const usedPorts = [...deployments.values()].flatMap(other =>
    other.name === name ? [] : other.plan.units.flatMap(({ unit }) => unit.publishes),
  );
  for (const publishedPort of units.flatMap(unit => unit.publishes)) {
    const { port } = publishedPort;
    draft.require(!usedPorts.some(other => other.port === port), `doublePort ${port}`);
    usedPorts.push(publishedPort);
  }
  for (const { driver } of units) {
    const nodes = [...services.nodes.values()].filter(
      ({ standing: nodeStatus }) => nodeStatus !== undefined,
    );
    const isAvailable = nodes.some(({ standing: nodeStatus }) =>
      nodeStatus?.drivers.includes(driver),
    );
    const areAllDriversReported =
      nodes.length > 0 && nodes.every(({ standing: nodeStatus }) => nodeStatus?.drivers.length);
    draft.require(isAvailable || !areAllDriversReported, `noDriver ${driver}`);
  }
  const existingDeployment = deployments.get(name);
  const plan: Plan = {
    source,
    units: units.map(unit => {
      const identicalUnit = [existingDeployment?.plan, existingDeployment?.before]
        .flatMap(plan => plan?.units ?? [])
        .find(other => fingerprintUnit(other.unit) === fingerprintUnit(unit));
      return { unit, version: identicalUnit?.version ?? draft.nextToken() };
    }),
  };
  const summarize = ({ units: planUnits }: Plan): string =>
    planUnits.map(({ unit, version }) => `${version}*${unit.replicas} ${unit.content}`).join();
  const isNew = !existingDeployment || summarize(existingDeployment.plan) !== summarize(plan);
  if (isNew) {
    const before =
      existingDeployment &&
      chooseRollbackTarget(services.view, existingDeployment, plan, kind === 'rollback');
    deployments.set(name, { name, plan, before, by: author, changedAtMs: draft.at.wallMs });
    recoverVolumes(services.view, name);
  }
  const hasResumed = beginUpdates(services.view, existingDeployment, kind);
  const hasRestarted = kind === 'update' && restartExited(services.view, name);
  if (!isNew && !hasResumed && !hasRestarted) return false;
  services.resetBackoff(({ deployment }) => deployment === name);
  return true;
}

export function listPlacements(draft: ModelDraft, name: string) {
  const { instances, nodes } = new ServicesDraft(draft);
  return instances
    .filter(candidate => candidate.deployment === name && !isLeaving(candidate))
    .map(({ unit, id: instance, node, message }) => {
      const level = nodes.get(node ?? '')?.standing?.level ?? 0;
      return { unit, instance, node, level, message };
    });
}
