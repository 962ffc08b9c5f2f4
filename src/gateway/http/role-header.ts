import { formatGatewayRole, gatewayRoleHeader } from '../../api/core/gateway-role.ts';
import { clusterIdKey } from '../../client/cluster-client.ts';
import type { RouteContext } from './context.ts';
import type { Exchange } from './exchange.ts';

/** Tells the client whether its calls reach the leader without a further hop. */
export function setRoleHeader(ctx: Exchange, context: RouteContext): void {
  // The carrier of a call reports the role once for all its calls.
  if (ctx.state.callBody === undefined) ctx.set(gatewayRoleHeader, formatOwnRole(context));
}

export const formatOwnRole = ({ gatewayClient, isLeader }: RouteContext): string =>
  formatGatewayRole({ isLeader: isLeader(), clusterId: gatewayClient[clusterIdKey] });
