import { abortProblem } from '../../api/abort-problem.ts';
import type { CopyBody } from '../../api/services/copy-body.ts';
import type { toNodeBody } from '../../api/services/deployment-body.ts';
import { getDeploymentRules } from '../../api/services/parse-deployment.ts';
import { listSeedServers } from '../../client/create-client.ts';
import { ClusterError } from '../../common/errors/cluster-error.ts';
import type { DeploymentRules } from '../../orchestrator/compose/read-deployment.ts';
import type { LogRequest } from '../../orchestrator/proxy/log-client.ts';
import type { GatewayRequest } from '../../sdk/session/gateway-pool.ts';
import { fetchConfiguration } from '../support/discover-cluster.ts';
import { type Gateway, unlessRejected } from '../support/gateway.ts';
import { urlPath, withQuery } from '../support/url-path.ts';
import { withServers } from '../support/with-client.ts';
import { readGatewayLogs } from './gateway-logs.ts';
import { GrpcServices } from './grpc-services.ts';
import { toDocument } from './project-document.ts';
import type {
  DeploymentDetails,
  ListedInstance,
  ListedNode,
  Logs,
  NodeState,
  Placement,
  Plan,
  ProjectRequest,
  ServiceBackend,
  Submitted,
} from './service-backend.ts';
import { getUserName } from './user-name.ts';

const nodeActions = { draining: 'drain', cordoned: 'cordon', open: 'uncordon' } as const;
const localProjectReason =
  'the project includes local files, such as secrets, which no HTTP route accepts';

/** Deployments and nodes, reached through the HTTP API wherever a route can do the same. */
export class GatewayServices implements ServiceBackend {
  readonly #gateway: Gateway;

  constructor(gateway: Gateway) {
    this.#gateway = gateway;
  }

  async getRules(): Promise<DeploymentRules> {
    const configuration = await fetchConfiguration(this.#gateway);
    const client = { servers: listSeedServers(configuration) };
    return getDeploymentRules({ client, workloads: configuration.workloads });
  }

  async listServiceNames(deployment: string): Promise<readonly string[]> {
    return (await this.#readDeployment(deployment))?.services.map(({ name }) => name) ?? [];
  }

  async plan(request: ProjectRequest): Promise<Submitted<Plan>> {
    const response = await this.#sendDocument<Plan>(request, { plan: true });
    if (response === undefined)
      return this.#overGrpc(localProjectReason, grpc => grpc.plan(request));
    const { changes, decisions, ends, whole } = response.result;
    return { ...response, result: { changes, decisions, ends, whole } };
  }

  async deploy(request: ProjectRequest): Promise<Submitted<Placement>> {
    const response = await this.#sendDocument<Placement>(request, { plan: false });
    if (response === undefined)
      return this.#overGrpc(localProjectReason, grpc => grpc.deploy(request));
    const { name, changed, instances } = response.result;
    return { ...response, result: { name, changed, instances } };
  }

  /** Sends the project as one document. Returns undefined if it cannot be written as one. */
  async #sendDocument<Result>(
    request: ProjectRequest,
    { plan }: { readonly plan: boolean },
  ): Promise<Submitted<Result> | undefined> {
    const { name, by } = request.desired;
    const document = toDocument(request);
    if (document === undefined) return undefined;
    const result = await this.#gateway.write<Result & { readonly warnings?: readonly string[] }>(
      {
        method: 'POST',
        path: withQuery('/v1/deployments', { name, plan, by }),
        body: document.text,
        contentType: 'application/yaml',
        expects: plan ? 'whole' : 'changed',
      },
      plan ? { isRepeatable: true } : {},
    );
    const warnings = (result.warnings ?? []).filter(text => !document.warnings.includes(text));
    return { result, warnings };
  }

  async listInstances(deployment?: string): Promise<readonly ListedInstance[]> {
    type Body = { readonly instances: readonly ListedInstance[] };
    const path = withQuery('/v1/instances', { deployment });
    return (await this.#gateway.read<Body>(path, 'instances')).instances;
  }

  async getDeployment(name: string): ReturnType<ServiceBackend['getDeployment']> {
    const body = await this.#readDeployment(name);
    // The body omits the stopping instances of a removed service.
    return body && { body, instances: await this.listInstances(name) };
  }

  #readDeployment(name: string): Promise<DeploymentDetails | undefined> {
    const request = this.#gateway.read<DeploymentDetails>(deploymentPath(name), 'services');
    return unlessRejected('deploymentNotFound', request);
  }

  readLogs(request: LogRequest): Promise<Logs> {
    return readGatewayLogs(this.#gateway, request);
  }

  scale(name: string, service: string, replicas: number): Promise<void> {
    return this.#change('PATCH', deploymentPath(name), { services: { [service]: { replicas } } });
  }

  move(instance: string, to: string | undefined, emptyVolumes: boolean) {
    return this.#readFirst(
      this.listInstances(),
      grpc => grpc.move(instance, to, emptyVolumes),
      async instances => {
        const name = instances.find(({ id }) => id === instance)?.deployment;
        if (name === undefined) throw abortProblem('instanceNotFound');
        const body = { instance, to, ...(emptyVolumes && { emptyVolumes }) };
        const path = withQuery(`${deploymentPath(name)}/migrate`, { by: getUserName() });
        const { warnings = [] } = await this.#gateway.write<{ warnings?: readonly string[] }>({
          method: 'POST',
          path,
          body: JSON.stringify(body),
          expects: 'leader',
        });
        return warnings;
      },
    );
  }

  restart(name: string, service: string | undefined, updatesImages: boolean): Promise<void> {
    const body = { service, updateImages: updatesImages || undefined };
    return this.#change('POST', `${deploymentPath(name)}/restart`, body);
  }

  rollBack(name: string): Promise<void> {
    return this.#change('POST', `${deploymentPath(name)}/rollback`);
  }

  remove(name: string, deletesVolumes: boolean): Promise<boolean> {
    // The response to the removal does not say whether the deployment existed.
    return this.#readFirst(
      this.#readDeployment(name),
      grpc => grpc.remove(name, deletesVolumes),
      async deployment => {
        const query = { by: getUserName(), volumes: deletesVolumes || undefined };
        const path = withQuery(deploymentPath(name), query);
        await this.#gateway.write({ method: 'DELETE', path, expects: 'leader' });
        return deployment !== undefined;
      },
    );
  }

  async listVolumes(deployment: string | undefined): Promise<readonly CopyBody[]> {
    const copies: CopyBody[] = [];
    const pages = this.#gateway.readPages<CopyBody>('/v1/volumes', 'volumes', { deployment });
    for await (const copy of pages) copies.push(copy);
    return copies;
  }

  async removeVolumes(deployment: string, volume: string | undefined): Promise<CopyBody[]> {
    const query = { volume, all: volume === undefined, by: getUserName() };
    const path = withQuery(urlPath`/v1/volumes/${deployment}`, query);
    const request = { method: 'DELETE', path, expects: 'removed' } as const;
    return (await this.#gateway.write<{ readonly removed: CopyBody[] }>(request)).removed;
  }

  listNodes(options: { readonly json?: boolean }): Promise<readonly ListedNode[]> {
    type Node = ReturnType<typeof toNodeBody> & Pick<ListedNode, 'availability'>;
    type Body = { readonly nodes: readonly Node[] };
    return this.#readFirst(
      this.#gateway.read<Body>('/v1/nodes', 'nodes'),
      grpc => grpc.listNodes(options),
      async ({ nodes }) =>
        nodes.map(({ availability, ...body }) => ({
          body,
          availability,
          drivers: Object.keys(body.drivers).filter(driver => body.drivers[driver]?.usable),
        })),
    );
  }

  setNodeState(node: string, state: NodeState): Promise<void> {
    return this.#change('POST', urlPath`/v1/nodes/${node}/${nodeActions[state]}`);
  }

  async #change(method: GatewayRequest['method'], path: string, body?: object): Promise<void> {
    const bodyField = body && { body: JSON.stringify(body) };
    const authoredPath = withQuery(path, { by: getUserName() });
    await this.#gateway.write({ method, path: authoredPath, ...bodyField, expects: 'leader' });
  }

  /** Continues with the result of a read, or over gRPC, where the command needs no such read. */
  #readFirst<Body, Result>(
    read: Promise<Body>,
    overGrpc: (backend: ServiceBackend) => Promise<Result>,
    onBody: (body: Body) => Promise<Result>,
  ): Promise<Result> {
    return read.then(onBody, (error: unknown) => {
      if (!(error instanceof ClusterError && error.code === 'permissionDenied')) throw error;
      return this.#overGrpc('over HTTP, this command needs the grant services:read', overGrpc);
    });
  }

  #overGrpc<Result>(
    reason: string,
    run: (backend: ServiceBackend) => Promise<Result>,
  ): Promise<Result> {
    return withServers(this.#gateway, reason, (client, configuration) =>
      run(new GrpcServices(client, configuration)),
    );
  }
}

const deploymentPath = (name: string): string => urlPath`/v1/deployments/${name}`;
