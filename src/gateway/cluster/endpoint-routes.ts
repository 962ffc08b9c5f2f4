import type { EndpointsBody } from '../../api/cluster/endpoints-body.ts';
import { clusterGroup } from '../../api/routes/cluster.ts';
import { formatAddress } from '../../common/addresses.ts';
import { confirmAccess } from '../http/access.ts';
import type { RouteContext } from '../http/context.ts';
import { type Route, route } from '../http/route.ts';

/** Lets a client that knows only this gateway connect to the servers. */
export const endpointRoutes: readonly Route[] = [
  route(clusterGroup, 'GET /v1/endpoints', async (ctx, context, { deadlineMs }) => {
    const { gatewayClient, clusterName, electionTimeoutMs } = context;
    const clusterId = await gatewayClient.fetchClusterId();
    ctx.body = {
      cluster: clusterName,
      cluster_id: clusterId ?? null,
      servers: gatewayClient.servers.map(server => ({
        id: server.id,
        address: formatAddress(server.advertised ?? server),
        ...(server.isNonVoter === true && { voter: false }),
      })),
      election_timeout_ms: electionTimeoutMs,
      api_level: 1,
      ca: gatewayClient.credentials?.current.tls?.ca ?? null,
      workloads: await readWorkloads(context, deadlineMs),
    } satisfies EndpointsBody;
  }),
];

/** Returns the workload settings if the caller may deploy. Never includes `gatewayToken`. */
async function readWorkloads(
  context: RouteContext,
  deadlineMs: number,
): Promise<EndpointsBody['workloads']> {
  if (context.workloads === undefined) return null;
  const { allow, gatewayPort, placement } = context.workloads;
  return await confirmAccess(context, caller =>
    caller.authorize('services.deploy', deadlineMs),
  ).then(
    () => ({ allow, gatewayPort, placement }),
    () => null,
  );
}
