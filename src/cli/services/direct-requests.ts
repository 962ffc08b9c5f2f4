import { getAvailability, toNodeBody } from '../../api/services/deployment-body.ts';
import type { DeploymentRequest } from '../../api/services/parse-deployment.ts';
import { listPlacedServices } from '../../api/services/placed-services.ts';
import type { ClusterClient } from '../../client/cluster-client.ts';
import { isAccessError } from '../../common/errors/cluster-error.ts';
import type { Instance } from '../../machines/services/instance.ts';
import { planDeployment, toPlanBody } from '../../requests/services/plan-deployment.ts';
import { prepareDeployment } from '../../requests/services/prepare-deployment.ts';
import { commandTimeoutMs } from '../support/command-timeout.ts';
import type { Connected } from '../support/discover-cluster.ts';
import { runOperation } from '../support/run-operation.ts';
import { runQuery } from '../support/run-query.ts';
import type { ListedNode, Placement, Plan, ProjectRequest, Submitted } from './service-types.ts';

/*
 * The requests that go to the servers' gRPC ports without a route. No route accepts a project with
 * local files, and `GET /v1/nodes` needs the grant `services:read`, which the monitor role lacks.
 */

export async function plan(
  { client, configuration }: Connected,
  request: DeploymentRequest,
): Promise<Submitted<Plan>> {
  const warnings = await prepareDeployment(client, request, {
    workloads: configuration.workloads,
    acceptsLoss: true,
    timeoutMs: commandTimeoutMs,
  });
  const result = toPlanBody(await planDeployment(client, request.desired, commandTimeoutMs));
  return { result, warnings };
}

export async function deploy(
  { client, configuration }: Connected,
  request: ProjectRequest,
): Promise<Submitted<Placement>> {
  const { desired } = request;
  const warnings = await prepareDeployment(client, request, {
    workloads: configuration.workloads,
    acceptsLoss: request.confirm === true,
    timeoutMs: commandTimeoutMs,
  });
  const answer = await runOperation(client, { op: 'services.deploy', ...desired });
  const instances = listPlacedServices(desired.units, answer.placed);
  return { result: { name: desired.name, changed: answer.isChanged, instances }, warnings };
}

export async function listNodes(
  { client }: Connected,
  options: { readonly json?: boolean },
): Promise<readonly ListedNode[]> {
  const [{ nodes, policy }, instances] = await Promise.all([
    runQuery(client, 'services.nodes', {}),
    readListedInstances(client, options),
  ]);
  return nodes.map(node => ({
    body: {
      ...toNodeBody(node, instances ?? [], policy),
      ...(instances === undefined && { instances: null }),
    },
    availability: getAvailability(node),
    drivers: node.standing?.drivers ?? [],
  }));
}

/** Returns the instances for `node list --json`. Undefined without that option or the permission. */
export async function readListedInstances(
  client: Pick<ClusterClient, 'query'>,
  { json }: { readonly json?: boolean },
): Promise<readonly Instance[] | undefined> {
  if (json !== true) return undefined;
  try {
    return (await runQuery(client, 'services.instances', { node: undefined })).instances;
  } catch (error) {
    // The monitor role may list nodes, but not instances.
    if (isAccessError(error)) return undefined;
    throw error;
  }
}
