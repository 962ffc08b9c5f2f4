import { isAccessError } from '../../common/errors/cluster-error.ts';
import type { ParsedDeployment } from '../../orchestrator/compose/read-deployment.ts';
import type { Api } from '../support/api.ts';
import { fetchDeployment } from './requests.ts';

/** Describes the running services that a deploy removes because of its name or its profiles. */
export async function listDeployLosses(
  api: Api,
  name: string,
  { units, inactiveServices }: ParsedDeployment,
): Promise<string[]> {
  const current = await fetchDeployment(api, name).catch((error): undefined => {
    // A user may be allowed to deploy but not to read.
    if (!isAccessError(error)) throw error;
  });
  const deployed = current?.services.map(service => service.name) ?? [];
  const inactive = deployed.filter(service => inactiveServices.has(service));
  if (inactive.length > 0)
    return [
      `this removes the services of an inactive profile (${inactive.join(', ')}); to keep them, pass their --profile`,
    ];
  // Names come from files and folders, so two unrelated projects can have the same one.
  const isRelated = units.some(({ services }) =>
    services.some(service => deployed.includes(service)),
  );
  if (deployed.length === 0 || isRelated) return [];
  return [
    `this replaces the deployment "${name}", whose services are all different (${deployed.join(', ')}); to keep both, give them different names`,
  ];
}
