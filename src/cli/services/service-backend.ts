import type { CopyBody } from '../../api/services/copy-body.ts';
import type {
  toDecisionBody,
  toListedInstance,
  toNodeBody,
} from '../../api/services/deployment-body.ts';
import type { ImageBody } from '../../api/services/image-body.ts';
import type { DeploymentRequest } from '../../api/services/parse-deployment.ts';
import type { PlacedService } from '../../api/services/placed-services.ts';
import type { UpdateBody } from '../../api/services/update-body.ts';
import type { toVolumesBody } from '../../api/services/volume-body.ts';
import type { toPlanBody } from '../../gateway/services/plan-deployment.ts';
import type { ProjectInput } from '../../orchestrator/compose/project/read-project.ts';
import type { DeploymentRules } from '../../orchestrator/compose/read-deployment.ts';
import type { LogRequest } from '../../orchestrator/proxy/log-client.ts';
import type { DeploymentBody } from '../../sdk/client/transport.ts';

export type ListedInstance = ReturnType<typeof toListedInstance>;
export type DecisionBody = ReturnType<typeof toDecisionBody>;
/** The body of `GET /v1/deployments/{name}`. */
export type DeploymentDetails = Omit<DeploymentBody, 'services'> &
  ReturnType<typeof toVolumesBody> & {
    readonly services: readonly (DeploymentBody['services'][number] & {
      /** Undefined from a gateway before 0.6.0. */
      readonly image?: ImageBody | null;
    })[];
    /** Undefined from a gateway before 0.5.0. */
    readonly update?: UpdateBody | null;
    readonly decisions: readonly DecisionBody[];
  };

export type ListedNode = {
  /** `instances` is null if they are unknown. */
  readonly body: Omit<ReturnType<typeof toNodeBody>, 'instances'> & {
    readonly instances: readonly string[] | null;
  };
  readonly availability: string;
  readonly drivers: readonly string[];
};
export type NodeState = 'open' | 'cordoned' | 'draining';

export type Logs = {
  readonly text: AsyncIterable<string | Uint8Array>;
  /** Names the nodes whose logs are missing, each with the reason. Empty if there are none. */
  readonly unreachable: string;
  readonly isFound: boolean;
};

/** A deployment, and the project that it was read from. */
export type ProjectRequest = DeploymentRequest & { readonly input: ProjectInput };
export type Plan = ReturnType<typeof toPlanBody>;
export type Placement = {
  readonly name: string;
  readonly changed: boolean;
  readonly instances: readonly PlacedService[];
};
/** `warnings` has only those of the cluster, not those about the Compose file. */
export type Submitted<Result> = { readonly result: Result; readonly warnings: readonly string[] };

/** The requests of the `deploy`, `service`, `volume` and `node` commands. */
export type ServiceBackend = {
  getRules(): Promise<DeploymentRules>;
  /** Returns the names of a deployment's services, or none if there is no such deployment. */
  listServiceNames(deployment: string): Promise<readonly string[]>;
  plan(request: ProjectRequest): Promise<Submitted<Plan>>;
  deploy(request: ProjectRequest): Promise<Submitted<Placement>>;
  /** Returns the instances, ordered by ID. */
  listInstances(): Promise<readonly ListedInstance[]>;
  getDeployment(
    name: string,
  ): Promise<
    { readonly body: DeploymentDetails; readonly instances: readonly ListedInstance[] } | undefined
  >;
  readLogs(request: LogRequest): Promise<Logs>;
  scale(name: string, service: string, replicas: number): Promise<void>;
  /** Returns warnings. */
  move(instance: string, to: string | undefined, emptyVolumes: boolean): Promise<readonly string[]>;
  restart(name: string, service: string | undefined, updatesImages: boolean): Promise<void>;
  rollBack(name: string): Promise<void>;
  /** Returns whether the deployment existed. */
  remove(name: string, deletesVolumes: boolean): Promise<boolean>;
  listVolumes(deployment: string | undefined): Promise<readonly CopyBody[]>;
  /** Without `volume`, deletes every copy that the deployment does not use. Returns the copies. */
  removeVolumes(deployment: string, volume: string | undefined): Promise<readonly CopyBody[]>;
  /** Without `json`, the instances of the nodes may be unknown. */
  listNodes(options: { readonly json?: boolean }): Promise<readonly ListedNode[]>;
  setNodeState(node: string, state: NodeState): Promise<void>;
};
