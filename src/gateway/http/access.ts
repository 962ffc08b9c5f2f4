import type { ClusterClient } from '../../client/cluster-client.ts';
import { ClusterError, isAccessError } from '../../common/errors/cluster-error.ts';
import type { Action, Resource } from '../../machines/contract/permission.ts';
import type { GatewayContext } from './context.ts';
import { type Exchange, isHttps } from './exchange.ts';

/*
 * The gateway knows no users and caches no decisions. It forwards each caller's token, and the
 * servers check it against the keys, locks or queues that the request names.
 */

/**
 * The main permission that a route requires. `perOperation` means that each operation in the body
 * has its own.
 */
export type RoutePermission =
  | 'public'
  | 'authenticated'
  | 'perOperation'
  | { [Of in Resource]: `${Of}:${Action<Of>}` }[Resource];

type RequiredPermission = Parameters<ClusterClient['authorize']>[0];

/**
 * Permissions that a server must confirm before the handler runs, because these routes also reveal
 * the gateway's own data: its metrics, member list and configuration.
 */
export const precheckedPermissions: Readonly<Partial<Record<RoutePermission, RequiredPermission>>> =
  {
    authenticated: 'authenticated',
    'cluster:monitor': 'monitor',
    'cluster:admin': 'admin',
    'services:read': 'services.read',
    'services:deploy': 'services.deploy',
  };

const bearerSchemePattern = /^bearer(?: +|$)/i;

/** The caller of each connection's last request. A connection usually repeats one token. */
const lastCallers = new WeakMap<
  object,
  { readonly authorization: string | undefined; readonly context: GatewayContext }
>();

/**
 * Returns a context whose client acts as the caller. Throws `unauthenticated` if the token is
 * malformed, arrived without TLS, or is missing in mode `require`.
 */
export function identifyCaller(ctx: Exchange, context: GatewayContext): GatewayContext {
  if (context.securityMode === undefined) return context;
  const { socket, headers } = ctx.req;
  const last = lastCallers.get(socket);
  if (
    last?.context.securityMode === context.securityMode &&
    last.authorization === headers.authorization
  ) {
    return last.context;
  }
  const token = readBearerToken(ctx);
  if (token === undefined) {
    if (context.securityMode !== 'require') return context;
    const message = 'the request has no token; send the header "Authorization: Bearer TOKEN"';
    throw new ClusterError('unauthenticated', message);
  }
  if (!isHttps(ctx)) {
    const message = 'the token was sent without encryption; use https:// and replace the token';
    throw new ClusterError('unauthenticated', message);
  }
  const callerContext = { ...context, client: context.client.withToken(token) };
  lastCallers.set(socket, { authorization: headers.authorization, context: callerContext });
  return callerContext;
}

/**
 * Reads the Bearer token from the Authorization header. Other schemes are ignored, because a
 * reverse proxy may pass on its own Basic credentials.
 */
function readBearerToken({ req }: Exchange): string | undefined {
  const { authorization = '' } = req.headers;
  const scheme = bearerSchemePattern.exec(authorization)?.[0];
  return scheme === undefined ? undefined : authorization.slice(scheme.length);
}

/**
 * Runs `check`, a cluster request that fails unless the caller has the required permission. Does
 * nothing while security is off.
 */
export async function confirmAccess(
  { client, securityMode }: GatewayContext,
  check: (caller: ClusterClient) => Promise<unknown>,
): Promise<void> {
  if (securityMode === undefined) return;
  try {
    await check(client);
  } catch (error) {
    // While tokens are optional, callers without one can still monitor an unreachable cluster.
    if (client.hasUser || isAccessError(error)) throw error;
  }
}

/** Formats the WWW-Authenticate header of a 401 response (RFC 6750 §3). */
export const formatChallenge = (ctx: Exchange): string =>
  `Bearer realm="gossip-raft"${readBearerToken(ctx) === undefined ? '' : ', error="invalid_token"'}`;
