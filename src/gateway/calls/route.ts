import { IncomingMessage } from 'node:http';
import { RequestProblem } from '../../api/core/problem.ts';
import { type SharedCall, shareableRoutes } from '../../api/core/shared-calls.ts';
import { callsGroup } from '../../api/routes/calls.ts';
import type { GatewayContext } from '../http/context.ts';
import type { Exchange } from '../http/exchange.ts';
import { FastExchange } from '../http/fast-exchange.ts';
import { inheritSchedule, requeue } from '../http/guards/request-scheduler.ts';
import { gatewayRoute, type Route } from '../http/route.ts';
import { serveRequest } from '../http/serve-request.ts';
import { ReadWindow } from './read-window.ts';
import { ResultStream } from './result-stream.ts';
import { type CallResponse, getSharedReads } from './shared-reads.ts';

type Target = { readonly route: Route; readonly pattern: RegExp };

/** The characters of the calls that start together. */
const turnMaxLength = 32 * 1024;

/**
 * Creates `POST /v1/calls`. Each call passes the limits and the handler of a request of
 * its own, and so behaves like one.
 */
export function createCallsRoute(routes: readonly Route[]): Route {
  const targets = routes
    .filter(({ key }) => shareableRoutes.includes(key))
    .map(route => ({
      route,
      pattern: new RegExp(`^${route.key.replaceAll(/\{\w+\}/g, '([^/?]+)')}(?:\\?|$)`),
    }));
  return gatewayRoute(callsGroup, 'POST /v1/calls', (ctx, context, { body: { calls } }) => {
    const results = new ResultStream(ctx, context, calls.length);
    const reads = getSharedReads(context);
    const window = new ReadWindow();
    const start = (call: SharedCall, index: number): void => {
      const { exchange, route } = openCall(ctx, call, targets);
      const run = () => runCall(exchange, context, route);
      (route?.isWrite === false ? reads.run(exchange, window, run) : run()).then(
        ({ status, json }) => results.add(index, status, json.toString()),
        (error: Error) => {
          context.onError(exchange.state.requestId, error);
          ctx.res.destroy();
        },
      );
    };
    startInTurns(ctx, calls.entries(), start);
  });
}

/** Calls that start in one turn share a log entry, so only long requests take several turns. */
function startInTurns(
  ctx: Exchange,
  calls: IterableIterator<[number, SharedCall]>,
  start: (call: SharedCall, index: number) => void,
): void {
  requeue(ctx.req, () => {
    if (ctx.res.destroyed) return;
    let length = 0;
    for (const [index, call] of calls) {
      start(call, index);
      length += call.path.length + (call.body?.length ?? 0);
      if (length > turnMaxLength) return startInTurns(ctx, calls, start);
    }
  });
}

function openCall({ req, res }: Exchange, call: SharedCall, targets: readonly Target[]) {
  const body = Buffer.from(call.body ?? '');
  const message = new IncomingMessage(req.socket);
  message.method = call.method;
  message.url = call.path;
  message.httpVersion = req.httpVersion;
  message.complete = true;
  message.headers = {
    host: req.headers.host,
    authorization: req.headers.authorization,
    'content-type': 'application/json',
    'content-length': String(body.length),
    'x-deadline-ms': call.deadlineMs?.toString() ?? req.headers['x-deadline-ms'],
    'idempotency-key': call.idempotencyKey,
  };
  inheritSchedule(message, req);
  const line = `${call.method} ${call.path}`;
  const target = targets.find(({ pattern }) => pattern.test(line));
  const exchange = new FastExchange(message, res, target?.pattern.exec(line)?.slice(1) ?? []);
  exchange.state.callBody = body;
  return { exchange, route: target?.route };
}

async function runCall(
  exchange: Exchange,
  context: GatewayContext,
  route: Route | undefined,
): Promise<CallResponse> {
  await serveRequest(exchange, context, {
    run: () => (route === undefined ? rejectRoute(exchange) : route.run(exchange, context)),
    routeName: () => route?.path ?? 'none',
  });
  const { status, body } = exchange;
  const json = typeof body === 'string' || Buffer.isBuffer(body) ? body : JSON.stringify(body);
  return { status, json };
}

function rejectRoute({ method, path }: Exchange): never {
  throw new RequestProblem(
    'notFound',
    `${method} ${path} cannot share a request`,
    `Send it in its own request. These routes can share one: ${shareableRoutes.join(', ')}.`,
  );
}
