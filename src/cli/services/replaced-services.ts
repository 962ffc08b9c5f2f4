import type { Origin } from '../../api/services/origin.ts';
import { isAccessError } from '../../common/errors/cluster-error.ts';
import {
  describeReplacement,
  listReplacedServices,
} from '../../requests/services/replaced-services.ts';
import type { Api } from '../support/api.ts';
import { isOtherProject } from './project-origin.ts';
import { fetchDeployment, planProject } from './requests.ts';
import type { ProjectRequest } from './service-types.ts';

/**
 * Describes the losses of a deploy with what only this machine knows: the project's origin, and its
 * inactive services, which the document for a gateway may leave out.
 */
export async function listDeployLosses(
  api: Api,
  request: ProjectRequest,
  origin: Origin,
): Promise<string[]> {
  const { name } = request.desired;
  const current = await fetchDeployment(api, name).catch((error): undefined => {
    // A user may be allowed to deploy but not to read.
    if (!isAccessError(error)) throw error;
  });
  const deployed = current?.services.map(service => service.name) ?? [];
  if (deployed.length === 0) return [];
  const isNamed = request.input.name === name;
  if (!isNamed && current?.origin && isOtherProject(current.origin, origin)) {
    const from = JSON.stringify(current.origin.repository ?? current.origin.folder);
    // A deploy that changes nothing records no origin, so accepting it would not end the question.
    if ((await planProject(api, request)).result.changes)
      return [describeReplacement(name, `which comes from another project (${from})`)];
  }
  return listReplacedServices(request, deployed);
}
