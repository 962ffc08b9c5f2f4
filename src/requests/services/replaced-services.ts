import type { DeploymentRequest } from '../../api/services/parse-deployment.ts';
import type { ClusterClient } from '../../client/cluster-client.ts';
import { isAccessError } from '../../common/errors/cluster-error.ts';
import { leaseReadOptions } from '../../common/read-options.ts';

/** Describes the deployed services that a request removes because of its name or its profiles. */
export function listReplacedServices(
  { desired: { name, units }, inactiveServices }: DeploymentRequest,
  deployed: readonly string[],
): string[] {
  const inactive = deployed.filter(service => inactiveServices.has(service));
  if (inactive.length > 0)
    return [
      `this removes the services of an inactive profile (${inactive.join(', ')}); to keep them, pass their --profile to "gossip-raft deploy"`,
    ];
  const isUpdate = units.some(({ services }) => services.some(one => deployed.includes(one)));
  if (deployed.length === 0 || isUpdate) return [];
  return [describeReplacement(name, `whose services are all different (${deployed.join(', ')})`)];
}

/** Two unrelated projects can have the same name. `reason` says why these seem unrelated. */
export const describeReplacement = (name: string, reason: string): string =>
  `this replaces the deployment "${name}", ${reason}; to keep both, give them different names`;

/** Returns nothing if the caller may deploy but not read. */
export async function readDeployedServices(
  client: Pick<ClusterClient, 'query'>,
  name: string,
  timeoutMs: number,
): Promise<readonly string[]> {
  try {
    const { answer } = await client.query('services.get', { name }, leaseReadOptions, timeoutMs);
    return answer.found?.plan.units.flatMap(({ unit }) => unit.services) ?? [];
  } catch (error) {
    if (isAccessError(error)) return [];
    throw error;
  }
}
