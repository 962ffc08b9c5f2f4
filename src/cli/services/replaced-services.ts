import type { Origin } from '../../api/services/origin.ts';
import { isAccessError } from '../../common/errors/cluster-error.ts';
import type { ParsedDeployment } from '../../orchestrator/compose/read-deployment.ts';
import type { Api } from '../support/api.ts';
import { isOtherProject } from './project-origin.ts';
import { fetchDeployment, planProject } from './requests.ts';
import type { ProjectRequest } from './service-types.ts';

/** Describes the running services that a deploy replaces because of its name or its profiles. */
export async function listDeployLosses(
  api: Api,
  request: ProjectRequest,
  { inactiveServices }: ParsedDeployment,
  origin: Origin,
): Promise<string[]> {
  const { name, units } = request.desired;
  const current = await fetchDeployment(api, name).catch((error): undefined => {
    // A user may be allowed to deploy but not to read.
    if (!isAccessError(error)) throw error;
  });
  const deployed = current?.services.map(service => service.name) ?? [];
  if (deployed.length === 0) return [];
  // Names come from files and folders, so two unrelated projects can have the same one.
  const replaces = `this replaces the deployment "${name}"`;
  const advice = 'to keep both, give them different names';
  const isNamed = request.input.name === name;
  if (!isNamed && current?.origin && isOtherProject(current.origin, origin)) {
    const from = JSON.stringify(current.origin.repository ?? current.origin.folder);
    // A deploy that changes nothing records no origin, so accepting it would not end the question.
    if ((await planProject(api, request)).result.changes)
      return [`${replaces}, which comes from another project (${from}); ${advice}`];
  }
  const inactive = deployed.filter(service => inactiveServices.has(service));
  if (inactive.length > 0)
    return [
      `this removes the services of an inactive profile (${inactive.join(', ')}); to keep them, pass their --profile`,
    ];
  if (units.some(({ services }) => services.some(service => deployed.includes(service)))) return [];
  return [`${replaces}, whose services are all different (${deployed.join(', ')}); ${advice}`];
}
