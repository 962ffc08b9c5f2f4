import { formatGatewayRole, gatewayRoleHeader } from '../../api/core/gateway-role.ts';
import { clusterIdKey } from '../../client/cluster-client.ts';
import type { RouteContext } from './context.ts';
import type { Exchange } from './exchange.ts';

/** Tells the client whether its calls reach the leader without a further hop. */
export function setRoleHeader(ctx: Exchange, { gatewayClient, isLeader }: RouteContext): void {
  ctx.set(
    gatewayRoleHeader,
    formatGatewayRole({ isLeader: isLeader(), clusterId: gatewayClient[clusterIdKey] }),
  );
}
