import { type CopyBody, toCopyBody } from '../../api/services/copy-body.ts';
import {
  getAvailability,
  toListedInstance,
  toNodeBody,
} from '../../api/services/deployment-body.ts';
import { listEmptyMoveWarnings } from '../../api/services/move-warnings.ts';
import {
  type DeploymentRequest,
  type DesiredDeployment,
  getDeploymentRules,
} from '../../api/services/parse-deployment.ts';
import { collectLoadReports, listPlacedServices } from '../../api/services/placed-services.ts';
import { readDeploymentDetails } from '../../api/services/read-deployments.ts';
import { submitDeployment } from '../../api/services/submit-deployment.ts';
import type { ClusterClient } from '../../client/cluster-client.ts';
import { isAccessError } from '../../common/errors/cluster-error.ts';
import type { LoadedConfiguration } from '../../config/load-configuration.ts';
import { planDeployment, toPlanBody } from '../../gateway/services/plan-deployment.ts';
import type { Instance } from '../../machines/services/instance.ts';
import type { DeploymentRules } from '../../orchestrator/compose/read-deployment.ts';
import { type LogRequest, readLogs } from '../../orchestrator/proxy/log-client.ts';
import { commandTimeoutMs } from '../support/command-timeout.ts';
import { runOperation } from '../support/run-operation.ts';
import { runQuery } from '../support/run-query.ts';
import type {
  ListedInstance,
  ListedNode,
  Logs,
  NodeState,
  Placement,
  Plan,
  ServiceBackend,
  Submitted,
} from './service-backend.ts';
import { getUserName } from './user-name.ts';

const volumesPerPage = 1000;

/** Deployments and nodes, reached through the servers' gRPC ports. */
export class GrpcServices implements ServiceBackend {
  readonly #client: ClusterClient;
  readonly #workloads: LoadedConfiguration['workloads'];

  constructor(client: ClusterClient, { workloads }: LoadedConfiguration) {
    this.#client = client;
    this.#workloads = workloads;
  }

  async getRules(): Promise<DeploymentRules> {
    return getDeploymentRules({ client: this.#client, workloads: this.#workloads });
  }

  async listServiceNames(name: string): Promise<readonly string[]> {
    const { found } = await runQuery(this.#client, 'services.get', { name });
    return found?.plan.units.flatMap(({ unit }) => unit.services) ?? [];
  }

  plan(request: DeploymentRequest): Promise<Submitted<Plan>> {
    return this.#submit(request, async desired =>
      toPlanBody(await planDeployment(this.#client, desired, commandTimeoutMs)),
    );
  }

  deploy(request: DeploymentRequest): Promise<Submitted<Placement>> {
    return this.#submit(request, async desired => {
      const answer = await runOperation(this.#client, { op: 'services.deploy', ...desired });
      const instances = listPlacedServices(desired.units, answer.placed);
      return { name: desired.name, changed: answer.isChanged, instances };
    });
  }

  async #submit<Result>(
    request: DeploymentRequest,
    send: (desired: DesiredDeployment) => Promise<Result>,
  ): Promise<Submitted<Result>> {
    const client = this.#client;
    await collectLoadReports(client, this.#workloads, commandTimeoutMs);
    return await submitDeployment(request, { client, timeoutMs: commandTimeoutMs }, send);
  }

  async listInstances(): Promise<readonly ListedInstance[]> {
    const { instances } = await runQuery(this.#client, 'services.instances', { node: undefined });
    return instances.map(toListedInstance);
  }

  async getDeployment(name: string): ReturnType<ServiceBackend['getDeployment']> {
    const readOptions = { consistency: 'lease' } as const;
    const details = await readDeploymentDetails(this.#client, name, readOptions, commandTimeoutMs);
    return details && { body: details.body, instances: details.instances.map(toListedInstance) };
  }

  async readLogs(request: LogRequest): Promise<Logs> {
    const { text, count, failures } = await readLogs(this.#client, request);
    return { text, unreachable: failures.join(', '), isFound: count > 0 };
  }

  async scale(name: string, service: string, replicas: number): Promise<void> {
    const by = getUserName();
    await runOperation(this.#client, { op: 'services.scale', name, service, replicas, by });
  }

  async move(instance: string, to: string | undefined, emptyVolumes: boolean) {
    const op = emptyVolumes ? 'services.moveEmpty' : 'services.move';
    const by = getUserName();
    const warnings = emptyVolumes
      ? await listEmptyMoveWarnings(this.#client, instance, commandTimeoutMs)
      : [];
    await runOperation(this.#client, { op, deployment: undefined, instance, to, by });
    return warnings;
  }

  async restart(name: string, service: string | undefined, updatesImages: boolean): Promise<void> {
    const op = updatesImages ? 'services.updateImages' : 'services.restart';
    await runOperation(this.#client, { op, name, service, by: getUserName() });
  }

  async rollBack(name: string): Promise<void> {
    await runOperation(this.#client, { op: 'services.rollBack', name, by: getUserName() });
  }

  async remove(name: string, deletesVolumes: boolean): Promise<boolean> {
    const op = deletesVolumes ? 'services.removeWithVolumes' : 'services.remove';
    return (await runOperation(this.#client, { op, name, by: getUserName() })).wasThere;
  }

  async listVolumes(deployment: string | undefined): Promise<readonly CopyBody[]> {
    let bodies: readonly CopyBody[] = [];
    let start: string | undefined;
    do {
      const query = { deployment, start, limit: volumesPerPage };
      const { copies, next } = await runQuery(this.#client, 'services.volumeCopies', query);
      bodies = bodies.concat(copies.map(toCopyBody));
      start = next;
    } while (start !== undefined);
    return bodies;
  }

  async removeVolumes(deployment: string, volume: string | undefined): Promise<CopyBody[]> {
    const request = {
      op: 'services.removeVolumes',
      deployment,
      volume,
      by: getUserName(),
    } as const;
    return (await runOperation(this.#client, request)).removed.map(toCopyBody);
  }

  async listNodes(options: { readonly json?: boolean }): Promise<readonly ListedNode[]> {
    const [{ nodes, policy }, instances] = await Promise.all([
      runQuery(this.#client, 'services.nodes', {}),
      readListedInstances(this.#client, options),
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

  async setNodeState(node: string, as: NodeState): Promise<void> {
    await runOperation(this.#client, { op: 'services.mark', node, as, by: getUserName() });
  }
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
