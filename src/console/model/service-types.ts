import type { ResponseBody } from '../../api/calls/route-request.ts';

/* The HTTP API's service responses, as the console receives them. */

export type Deployment = ResponseBody<'GET /v1/deployments/{name}'>;
export type DeploymentSummary = ResponseBody<'GET /v1/deployments'>['deployments'][number];
export type Service = Deployment['services'][number];
export type Instance = Service['instances'][number];
export type Placement = Deployment['decisions'][number];
export type ServiceNode = ResponseBody<'GET /v1/nodes'>['nodes'][number];
export type VolumeCopy = ResponseBody<'GET /v1/volumes'>['volumes'][number];
