import { routeRequest } from '../../api/calls/route-request.ts';
import { unlessRejected } from '../../api/core/problem.ts';
import { getDeploymentRules } from '../../api/services/parse-deployment.ts';
import { listSeedServers } from '../../client/create-client.ts';
import { ClusterError } from '../../common/errors/cluster-error.ts';
import type { DeploymentRules } from '../../orchestrator/compose/read-deployment.ts';
import type { Api } from '../support/api.ts';
import { type Connected, fetchConfiguration } from '../support/discover-cluster.ts';
import { Gateway } from '../support/gateway.ts';
import { withServers } from '../support/with-client.ts';
import * as direct from './direct-requests.ts';
import { toDocument } from './project-document.ts';
import type {
  ListedInstance,
  ListedNode,
  Placement,
  Plan,
  ProjectRequest,
  Submitted,
} from './service-types.ts';
import { getUserName } from './user-name.ts';

/* The requests that several service commands share, or that no route serves in every case. */

export async function getRules({ target }: Api): Promise<DeploymentRules> {
  if (!(target instanceof Gateway))
    return getDeploymentRules({ client: target.client, workloads: target.configuration.workloads });
  const configuration = await fetchConfiguration(target);
  const client = { servers: listSeedServers(configuration) };
  return getDeploymentRules({ client, workloads: configuration.workloads });
}

/** Returns the instances, ordered by ID. It includes the stopping instances of removed services. */
export const fetchInstances = async (
  api: Api,
  deployment?: string,
): Promise<readonly ListedInstance[]> =>
  (await api.call('GET /v1/instances', { query: { deployment }, expects: 'instances' })).instances;

export const fetchDeployment = (api: Api, name: string) =>
  unlessRejected(
    'deploymentNotFound',
    api.call('GET /v1/deployments/{name}', { params: { name }, expects: 'services' }),
  );

/** The query that names the author of a change. */
export const byUser = () => ({ by: getUserName() });

export async function planProject(api: Api, request: ProjectRequest): Promise<Submitted<Plan>> {
  const { result, warnings } = await sendProject(api, request, true, direct.plan);
  const { changes, decisions, ends, whole } = result;
  return { result: { changes, decisions, ends, whole }, warnings };
}

export async function deployProject(
  api: Api,
  request: ProjectRequest,
): Promise<Submitted<Placement>> {
  const { result, warnings } = await sendProject(api, request, false, direct.deploy);
  const { name, changed, instances } = result;
  return { result: { name, changed, instances }, warnings };
}

/** Sends the project to a gateway as one document, if it can be written as one. */
async function sendProject<Result>(
  { target }: Api,
  request: ProjectRequest,
  plan: boolean,
  sendDirectly: (servers: Connected, request: ProjectRequest) => Promise<Submitted<Result>>,
): Promise<Submitted<Result>> {
  if (!(target instanceof Gateway)) return await sendDirectly(target, request);
  const document = toDocument(request);
  if (document === undefined) {
    const reason = 'the project includes local files, such as secrets, which no HTTP route accepts';
    return await withServers(target, reason, servers => sendDirectly(servers, request));
  }
  const { name, by } = request.desired;
  const call = {
    query: { name, plan, by, confirm: request.confirm },
    text: document.text,
    expects: plan ? 'whole' : 'changed',
  } as const;
  const sent = { ...routeRequest('POST /v1/deployments', call), contentType: 'application/yaml' };
  const result = JSON.parse(await target.send(sent, plan ? { isRepeatable: true } : {}));
  const warnings: readonly string[] = result.warnings ?? [];
  return { result, warnings: warnings.filter(text => !document.warnings.includes(text)) };
}

/** Without `json`, the instances of the nodes may be unknown. */
export async function fetchNodes(
  api: Api,
  options: { readonly json?: boolean },
): Promise<readonly ListedNode[]> {
  const { target } = api;
  if (!(target instanceof Gateway)) return await direct.listNodes(target, options);
  try {
    const { nodes } = await api.call('GET /v1/nodes', { expects: 'nodes' });
    return nodes.map(({ availability, ...body }) => ({
      body,
      availability,
      drivers: Object.keys(body.drivers).filter(driver => body.drivers[driver]?.usable),
    }));
  } catch (error) {
    if (!(error instanceof ClusterError && error.code === 'permissionDenied')) throw error;
    const reason = 'over HTTP, this command needs the grant services:read';
    return await withServers(target, reason, servers => direct.listNodes(servers, options));
  }
}
