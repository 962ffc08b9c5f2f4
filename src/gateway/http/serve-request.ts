import { randomUUID } from 'node:crypto';
import { oldestLeft, type Problem, problemOf, RequestProblem } from '../../api/core/problem.ts';
import { ClusterError, clusterErrors } from '../../common/errors/cluster-error.ts';
import type { GatewayContext } from './context.ts';
import type { Exchange } from './exchange.ts';
import { labelAnswer, refuseForeignPages } from './guards/origin-check.ts';
import { arrivedAtMs } from './guards/request-scheduler.ts';
import type { GatewayState } from './request-state.ts';

const retryAfterSeconds = 1;

/**
 * Runs a route with the handling shared by Koa and the fast path: request ID, origin checks,
 * metrics and error responses. Stack traces are never sent to the client.
 */
export async function serveRequest(
  ctx: Exchange,
  context: GatewayContext,
  route: {
    readonly run: () => Promise<unknown>;
    /** Returns the matched path pattern. Only valid after `run` has started. */
    readonly routeName: () => string;
  },
): Promise<void> {
  labelAnswer(ctx);
  // The ID links the response to the gateway's log.
  ctx.state.requestId = randomUUID();
  ctx.set('X-Request-Id', ctx.state.requestId);
  const hasEnded = context.metrics.begin(arrivedAtMs(ctx.req));
  try {
    refuseForeignPages(ctx, context.allowedHosts);
    await route.run();
  } catch (error) {
    const problem = problemFor(error, ctx.state);
    if (problem.code === 'internal') context.onError(ctx.state.requestId, error as Error);
    answer(ctx, problem);
  }
  hasEnded(ctx, route.routeName());
}

function problemFor(error: unknown, { requestId: request, ifUnknown }: GatewayState): Problem {
  if (error instanceof RequestProblem) {
    const { code, message: detail, hint, more } = error;
    return { ...problemOf({ code, detail, hint, request, outcome: 'rejected' }), ...more };
  }
  if (error instanceof ClusterError) {
    const { code, message: detail, outcome, batchId: batch } = error;
    const isOpen = outcome === 'unknown' && ifUnknown !== undefined;
    const hint = isOpen ? ifUnknown : clusterErrors[code].hint;
    return { ...problemOf({ code, detail, hint, request, outcome, batch }), ...oldestLeft(error) };
  }
  return problemOf({
    code: 'internal',
    detail: 'the gateway failed with an internal error',
    outcome: 'unknown',
    hint: "Search the gateway's log for the request ID.",
    request,
  });
}

function answer(ctx: Exchange, problem: Problem): void {
  ctx.status = problem.status;
  ctx.type = 'application/problem+json';
  ctx.body = JSON.stringify(problem);
  // Close the connection, or Node.js would keep waiting for the rest of the body.
  if (problem.code === 'requestTimeout') ctx.set('Connection', 'close');
  // Send Retry-After only for transient errors. A full queue is unlikely to clear within a second.
  if (problem.status === 503 || problem.code === 'overloaded') {
    ctx.set('Retry-After', String(retryAfterSeconds));
  }
}
