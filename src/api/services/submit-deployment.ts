import type { ClusterClient } from '../../client/cluster-client.ts';
import { ClusterError } from '../../common/errors/cluster-error.ts';
import { getSpecLevel } from '../../machines/services/spec-level.ts';
import { downgradeUnits } from '../../orchestrator/compose/translate/old-servers.ts';
import type { DeploymentRequest, DesiredDeployment } from './parse-deployment.ts';

type Target = { readonly client: Pick<ClusterClient, 'query'>; readonly timeoutMs: number };

const downgradeWarning =
  'settings that are new since 0.3.0 are ignored, because some servers do not support them; deploy again after the upgrade';

/**
 * Calls `send` with the deployment. While servers still run 0.3.0, a file that they used to accept
 * is sent without the settings that they ignored, and any other is rejected with `level`.
 */
export async function submitDeployment<Result>(
  { desired, warnings, runsOnOldServers }: DeploymentRequest,
  target: Target,
  send: (desired: DesiredDeployment) => Promise<Result>,
): Promise<{ readonly result: Result; readonly warnings: readonly string[] }> {
  try {
    if (getSpecLevel(desired.units) > 0) await requireUpgradedLeader(target);
    return { result: await send(desired), warnings };
  } catch (error) {
    const isTooNew = error instanceof ClusterError && error.code === 'level';
    const units = runsOnOldServers && isTooNew && downgradeUnits(desired.units);
    if (!units || getSpecLevel(units) > 0) throw error;
    return { result: await send({ ...desired, units }), warnings: [...warnings, downgradeWarning] };
  }
}

async function requireUpgradedLeader({ client, timeoutMs }: Target): Promise<void> {
  try {
    await client.query('services.checksSpecLevel', {}, { consistency: 'lease' }, timeoutMs);
  } catch (error) {
    if (!(error instanceof ClusterError) || error.code !== 'notUnderstood') throw error;
    throw new ClusterError(
      'level',
      'the leader is too old for this file: upgrade all servers first',
    );
  }
}
