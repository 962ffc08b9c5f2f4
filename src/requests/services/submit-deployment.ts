import type { DeploymentRequest, DesiredDeployment } from '../../api/services/parse-deployment.ts';
import type { ClusterClient } from '../../client/cluster-client.ts';
import { ClusterError } from '../../common/errors/cluster-error.ts';
import { startTimeLimit } from '../../common/platform/time-limit.ts';
import { getSpecLevel } from '../../machines/services/spec-level.ts';
import { hasPolicies, withoutPolicies } from '../../machines/services/updates/policy.ts';
import { downgradeUnits } from '../../orchestrator/compose/translate/old-servers.ts';
import { listVolumeWarnings } from './volume-warnings.ts';

type Target = { readonly client: Pick<ClusterClient, 'query'>; readonly timeoutMs: number };
type TimedTarget = Pick<Target, 'client'> & { readonly timeLeftMs: () => number };
type Send<Result> = (desired: DesiredDeployment, timeoutMs: number) => Promise<Result>;

const downgradeWarning =
  'settings that are new since 0.3.0 are ignored, because some servers do not support them; deploy again after the upgrade';

const policyWarning =
  'update_config and rollback_config are ignored, apart from the order of updates, because they need feature level 11; deploy again after the upgrade';

type Submitted<Result> = { readonly result: Result; readonly warnings: readonly string[] };

/** Calls `send` with the deployment, and adds the warnings that depend on the cluster. */
export async function submitDeployment<Result>(
  request: DeploymentRequest,
  { client, timeoutMs }: Target,
  send: Send<Result>,
): Promise<Submitted<Result>> {
  const volumeWarnings = await listVolumeWarnings(client, request.desired, timeoutMs);
  const target = { client, timeLeftMs: startTimeLimit(timeoutMs) };
  const warnings = [...request.warnings, ...volumeWarnings];
  return await submitAtAnyLevel({ ...request, warnings }, target, send);
}

/** Calls `send` with the deployment. Below feature level 11, its update policies are left out. */
async function submitAtAnyLevel<Result>(
  request: DeploymentRequest,
  target: TimedTarget,
  send: Send<Result>,
): Promise<Submitted<Result>> {
  const { desired, warnings } = request;
  if (!desired.units.some(hasPolicies)) return await submitToAnyRelease(request, target, send);
  try {
    await requireUpgradedLeader(target, 'services.update', desired.name);
    return { result: await send(desired, target.timeLeftMs()), warnings };
  } catch (error) {
    if (!isTooNew(error)) throw error;
    const units = desired.units.map(withoutPolicies);
    const reduced = { desired: { ...desired, units }, warnings: [...warnings, policyWarning] };
    return await submitToAnyRelease({ ...request, ...reduced }, target, send);
  }
}

const isTooNew = (error: unknown): boolean =>
  error instanceof ClusterError && error.code === 'level';

/**
 * Calls `send` with the deployment. While servers still run 0.3.0, a file that they used to accept
 * is sent without the settings that they ignored, and any other is rejected with `level`.
 */
async function submitToAnyRelease<Result>(
  { desired, warnings, runsOnOldServers }: DeploymentRequest,
  target: TimedTarget,
  send: Send<Result>,
): Promise<Submitted<Result>> {
  try {
    if (getSpecLevel(desired.units) > 0)
      await requireUpgradedLeader(target, 'services.checksSpecLevel', desired.name);
    return { result: await send(desired, target.timeLeftMs()), warnings };
  } catch (error) {
    const units = runsOnOldServers && isTooNew(error) && downgradeUnits(desired.units);
    if (!units || getSpecLevel(units) > 0) throw error;
    const result = await send({ ...desired, units }, target.timeLeftMs());
    return { result, warnings: [...warnings, downgradeWarning] };
  }
}

/** An older leader would store keys that its agents refuse. It is recognized by not knowing `query`. */
async function requireUpgradedLeader(
  { client, timeLeftMs }: TimedTarget,
  query: 'services.checksSpecLevel' | 'services.update',
  name: string,
): Promise<void> {
  try {
    await client.query(query, { name }, { consistency: 'lease' }, timeLeftMs());
  } catch (error) {
    if (!(error instanceof ClusterError) || error.code !== 'notUnderstood') throw error;
    throw new ClusterError(
      'level',
      'the leader is too old for this file: upgrade all servers first',
    );
  }
}
