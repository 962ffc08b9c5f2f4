import {
  createProblem,
  type Problem,
  RequestProblem,
  toResumeFields,
} from '../../api/core/problem.ts';
import { ClusterError, clusterErrors } from '../../common/errors/cluster-error.ts';
import { discardUpload } from '../../common/memory/pace-upload.ts';
import { system } from '../../common/platform/system.ts';
import { blameGateway, formatChallenge, logDenial } from './access.ts';
import type { GatewayContext } from './context.ts';
import { toProblemResponse } from './event-source.ts';
import type { Exchange } from './exchange.ts';
import { checkHostAndOrigin, setSecurityHeaders } from './guards/origin-check.ts';
import { getArrivalTimeMs, isShed } from './guards/request-scheduler.ts';
import { requireIntactUrl } from './guards/restore-path.ts';
import { type GatewayState, queueTimeoutError } from './request-state.ts';

const retryAfterSeconds = 1;

/**
 * Runs a route with the handling shared by Koa and the fast path: request ID, origin checks,
 * metrics and error responses. Stack traces are never sent to the client.
 */
export async function serveRequest(
  ctx: Exchange,
  context: GatewayContext,
  route: {
    readonly run: () => unknown;
    /** Returns the matched path pattern. Only valid after `run` has started. */
    readonly routeName: () => string;
  },
): Promise<void> {
  const startedAtMs = system.now();
  try {
    // A call has the ID of its carrier, which has passed these checks.
    if (ctx.state.callBody === undefined) openRequest(ctx, context);
    if (isShed(ctx.req)) shed(ctx, context);
    else await route.run();
  } catch (error) {
    const problem = toProblem(blameGateway(error, context), ctx.state);
    if (problem.status === 401 || problem.status === 403)
      logDenial(ctx, context, route.routeName(), problem.detail);
    if (problem.code === 'overloaded') context.limiter.overload.recordRejection();
    if (problem.code === 'internal') context.onError(ctx.state.requestId, error as Error);
    sendProblem(ctx, problem);
  }
  discardUpload(ctx.req, ctx.state.discardMaxBytes);
  const routeName = route.routeName();
  const arrivedAtMs = getArrivalTimeMs(ctx.req);
  context.metrics.requests.record(
    ctx.method,
    routeName,
    ctx.state.problem?.status ?? ctx.status,
    system.now() - arrivedAtMs - (ctx.state.heldMs ?? 0),
  );
  context.failures.observe(ctx.method, routeName, ctx.state.problem);
  context.slowRequests.observe(ctx, routeName, arrivedAtMs, startedAtMs);
}

function openRequest(ctx: Exchange, context: GatewayContext): void {
  setSecurityHeaders(ctx);
  // The ID links the response to the gateway's log.
  ctx.state.requestId = system.randomUUID();
  ctx.set('X-Request-Id', ctx.state.requestId);
  // DNS rebinding gains nothing once every request needs a token.
  checkHostAndOrigin(ctx, context.securityMode === 'require' ? 'any' : context.allowedHosts);
  requireIntactUrl(ctx.req);
}

/** Rejects a request without running its route or throwing, which keeps overload cheap. */
function shed(ctx: Exchange, { limiter }: GatewayContext): void {
  if (ctx.method !== 'GET' && ctx.method !== 'HEAD') limiter.countRefusal();
  limiter.overload.recordRejection();
  sendProblem(ctx, toProblem(queueTimeoutError, ctx.state));
}

function toProblem(error: unknown, { requestId: request, retryHint }: GatewayState): Problem {
  if (error instanceof RequestProblem) {
    const { code, message: detail, hint, more } = error;
    return {
      ...createProblem({ code, detail, hint, request, outcome: 'rejected' }),
      ...more,
      ...(error.last === undefined ? {} : { last: error.last }),
    };
  }
  if (error instanceof ClusterError) {
    const { code, message: detail, outcome, batchId: batch } = error;
    const shouldUseRouteHint = outcome === 'unknown' && retryHint !== undefined;
    const hint = shouldUseRouteHint ? retryHint : clusterErrors[code].hint;
    return {
      ...createProblem({ code, detail, hint, request, outcome, batch }),
      ...toResumeFields(error),
    };
  }
  return createProblem({
    code: 'internal',
    detail: 'the gateway failed with an internal error',
    outcome: 'unknown',
    hint: "Search the gateway's log for the request ID.",
    request,
  });
}

function sendProblem(ctx: Exchange, problem: Problem): void {
  ctx.state.problem = problem;
  const { status, type, body } = toProblemResponse(ctx.req, problem);
  ctx.status = status;
  ctx.type = type;
  ctx.body = body;
  if (problem.status === 401) ctx.set('WWW-Authenticate', formatChallenge(ctx));
  // Close the connection, or Node.js would keep waiting for the rest of the body.
  if (problem.code === 'requestTimeout') ctx.set('Connection', 'close');
  // Send Retry-After only for transient errors. A full queue is unlikely to clear within a second.
  if (problem.status === 503 || problem.code === 'overloaded') {
    ctx.set('Retry-After', String(retryAfterSeconds));
  }
}
