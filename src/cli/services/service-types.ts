import type { ResponseBody } from '../../api/calls/route-request.ts';
import type { DeploymentRequest } from '../../api/services/parse-deployment.ts';
import type { ProjectInput } from '../../orchestrator/compose/project/read-project.ts';

export type ListedInstance = ResponseBody<'GET /v1/instances'>['instances'][number];
export type DeploymentDetails = ResponseBody<'GET /v1/deployments/{name}'>;
export type DecisionBody = DeploymentDetails['decisions'][number];
export type CopyBody = ResponseBody<'GET /v1/volumes'>['volumes'][number];
type DeployResponse = ResponseBody<'POST /v1/deployments'>;

export type ListedNode = {
  /** `instances` is null if they are unknown. */
  readonly body: Omit<
    ResponseBody<'GET /v1/nodes'>['nodes'][number],
    'instances' | 'availability'
  > & {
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
export type ProjectRequest = DeploymentRequest & {
  readonly input: ProjectInput;
  readonly confirm?: boolean | undefined;
};
export type Plan = Omit<Extract<DeployResponse, { whole: boolean }>, 'warnings'>;
export type Placement = Omit<Extract<DeployResponse, { name: string }>, 'warnings' | 'leader'>;
/** `warnings` has only those of the cluster, not those about the Compose file. */
export type Submitted<Result> = { readonly result: Result; readonly warnings: readonly string[] };
