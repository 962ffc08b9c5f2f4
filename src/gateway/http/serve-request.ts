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
 * All that happens to a request beside what its route does, whatever door it came through. What is
 * thrown becomes one clear answer; a stack trace stays inside.
 */
export async function serveRequest(
  ctx: Exchange,
  context: GatewayContext,
  route: {
    readonly run: () => Promise<unknown>;
    /** Known once it runs: the path with its names. */
    readonly routeName: () => string;
  },
): Promise<void> {
  labelAnswer(ctx);
  // A name under which the request can be found in the log.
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
    detail: 'the client server has failed at this request',
    outcome: 'unknown',
    hint: 'Look for the request in the log of the client server.',
    request,
  });
}

function answer(ctx: Exchange, problem: Problem): void {
  ctx.status = problem.status;
  ctx.type = 'application/problem+json';
  ctx.body = JSON.stringify(problem);
  // What is still to come of its body would be waited for.
  if (problem.code === 'requestTimeout') ctx.set('Connection', 'close');
  // Elsewhere it is no matter of a second: there is no room for more jobs, say.
  if (problem.status === 503 || problem.code === 'overloaded') {
    ctx.set('Retry-After', String(retryAfterSeconds));
  }
}
