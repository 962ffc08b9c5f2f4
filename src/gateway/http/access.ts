import type { RoutePermission } from '../../api/routes/definition.ts';
import type { ClusterClient } from '../../client/cluster-client.ts';
import { ClusterError, isAccessError } from '../../common/errors/cluster-error.ts';
import { parseToken } from '../../security/token.ts';
import type { GatewayContext, RouteContext } from './context.ts';
import { type Exchange, isHttps } from './exchange.ts';

/*
 * The gateway knows no users and caches no decisions. It forwards each caller's token, and the
 * servers check it against the keys, locks or queues that the request names.
 */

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
    const message =
      'the request has no token; send the header "Authorization: Bearer TOKEN", or set "token" in the SDK';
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
  { client, securityMode }: RouteContext,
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

/** Names a caller by its address and the ID of its token, which may not have been verified. */
export function describeCaller(ctx: Exchange): string {
  const address = ctx.req.socket.remoteAddress ?? 'an unknown address';
  const id = parseToken(readBearerToken(ctx) ?? '')?.id;
  return id === undefined ? address : `token ${id} at ${address}`;
}

/** Logs a 401 or 403 response. It names the route, because the path may contain a secret. */
export function logDenial(
  ctx: Exchange,
  { denials }: GatewayContext,
  routeName: string,
  detail: string,
): void {
  const token = readBearerToken(ctx);
  const id = parseToken(token ?? '')?.id;
  denials.record({
    address: ctx.req.socket.remoteAddress ?? 'unknown address',
    caller: token && (id === undefined ? 'a malformed token' : `token ${id}`),
    request: `${ctx.method} ${routeName}`,
    detail,
  });
}

/**
 * Turns the rejection of the gateway's own certificate into an outage. As a 401, it would make the
 * caller distrust a valid token instead of trying another gateway.
 */
export function blameGateway(error: unknown, { gatewayClient }: GatewayContext): unknown {
  if (!(error instanceof ClusterError) || error.code !== 'unauthenticated') return error;
  const serial = gatewayClient.credentials?.current.tls?.own?.serial;
  if (serial === undefined || !error.message.includes(serial)) return error;
  const message = `the servers refuse this gateway: ${error.message}; use another gateway, or run "gossip-raft tls issue" for this one`;
  return new ClusterError('serverUnreachable', message);
}

/** Formats the WWW-Authenticate header of a 401 response (RFC 6750 §3). */
export const formatChallenge = (ctx: Exchange): string =>
  `Bearer realm="gossip-raft"${readBearerToken(ctx) === undefined ? '' : ', error="invalid_token"'}`;
