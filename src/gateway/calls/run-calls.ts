import type { IncomingMessage, ServerResponse } from 'node:http';
import { RequestProblem } from '../../api/core/problem.ts';
import { shareableRoutes } from '../../api/core/shared-calls.ts';
import { streamRoutes } from '../../api/core/stream-frames.ts';
import type { GatewayContext } from '../http/context.ts';
import { FastExchange } from '../http/fast-exchange.ts';
import { inheritSchedule, requeue } from '../http/guards/request-scheduler.ts';
import type { Route } from '../http/route.ts';
import { serveRequest } from '../http/serve-request.ts';
import { ReadWindow } from './read-window.ts';
import { type CallResponse, getSharedReads } from './shared-reads.ts';
import type { SocketResponse } from './stream-channel.ts';

export type Call = {
  readonly id: number;
  readonly method: string;
  /** The path with its query. */
  readonly path: string;
  readonly deadlineMs: number | undefined;
  readonly idempotencyKey: string | undefined;
  readonly body: Buffer;
};

/** The request or frame that carries calls. It has passed the checks of host and origin. */
export type Carrier = {
  readonly req: IncomingMessage;
  /** No further call starts once it is destroyed. Calls do not write to it. */
  readonly res: ServerResponse;
  readonly requestId: string;
  /** A read with a longer response must be repeated alone. */
  readonly readMaxLength: number;
  /** Creates the response of a call that opens an event stream. Only a socket carries those. */
  openStream?(id: number): SocketResponse;
  /** Reports that a call starts. Returns the function that receives its response. */
  onStart(id: number, isWrite: boolean): (response: CallResponse) => void;
};

/** Starts each call with the limits and the handler of a request of its own. */
export type RunCalls = (calls: readonly Call[], carrier: Carrier, context: GatewayContext) => void;

type RouteMatch = { readonly route: Route | undefined; readonly captures: readonly string[] };

/** The bytes of the calls that start together. */
const turnMaxBytes = 32 * 1024;
const emptyBody = Buffer.alloc(0);

export function createCallRunner(routes: readonly Route[]): RunCalls {
  const matchRoute = createMatcher(routes.filter(({ key }) => shareableRoutes.includes(key)));
  const matchStream = createMatcher(routes.filter(({ key }) => streamRoutes.includes(key)));
  return (calls, carrier, context) => {
    const reads = getSharedReads(context);
    const window = new ReadWindow();
    const fail = (error: Error): void => {
      context.onError(carrier.requestId, error);
      carrier.res.destroy();
    };
    const start = (call: Call): void => {
      const { route, captures } = matchRoute(call);
      const stream = route === undefined && carrier.openStream && matchStream(call);
      if (stream && stream.route !== undefined) {
        startStream(call, carrier, context, stream)
          .then(carrier.onStart(call.id, true))
          .catch(fail);
        return;
      }
      const exchange = new CallExchange(call, carrier, captures);
      const run = () => runCall(exchange, context, route);
      const isRead = route?.isWrite === false;
      (isRead ? reads.run(exchange, window, run, carrier.readMaxLength) : run())
        .then(carrier.onStart(call.id, !isRead))
        .catch(fail);
    };
    startInTurns(carrier, calls.values(), start);
  };
}

/** Runs a stream's route. The call has its result once the stream has started or was refused. */
async function startStream(
  call: Call,
  carrier: Carrier,
  context: GatewayContext,
  { route, captures }: RouteMatch,
): Promise<CallResponse> {
  const stream = carrier.openStream?.(call.id) as SocketResponse;
  const own = { ...carrier, res: stream as unknown as ServerResponse };
  const exchange = new CallExchange({ ...call, body: emptyBody }, own, captures);
  if (call.body.length > 0) exchange.req.headers['last-event-id'] = call.body.toString();
  const response = await runCall(exchange, context, route);
  if (response.status === 200) return { status: 200, json: 'null' };
  stream.close();
  return response;
}

/** Calls that start in one turn share a log entry, so only long requests take several turns. */
function startInTurns(
  carrier: Carrier,
  calls: IterableIterator<Call>,
  start: (call: Call) => void,
): void {
  if (carrier.res.destroyed) return;
  let bytes = 0;
  for (const call of calls) {
    start(call);
    bytes += call.path.length + call.body.length;
    if (bytes > turnMaxBytes) {
      requeue(carrier.req, () => startInTurns(carrier, calls, start));
      return;
    }
  }
}

function createMatcher(routes: readonly Route[]): (call: Call) => RouteMatch {
  const targets = routes.map(route => {
    const [method, path = ''] = route.key.split(' ');
    const [prefix = ''] = path.split('{');
    const pattern = new RegExp(`^${path.replaceAll(/\{\w+\}/g, '([^/?]+)')}(?:\\?|$)`);
    return { route, method, prefix, pattern };
  });
  return call => {
    for (const { route, method, prefix, pattern } of targets) {
      const match =
        method === call.method && call.path.startsWith(prefix) && pattern.exec(call.path);
      if (match) return { route, captures: match.slice(1) };
    }
    return { route: undefined, captures: [] };
  };
}

/** A call as its handler sees it. Its result has no headers. */
class CallExchange extends FastExchange {
  constructor(call: Call, { req, res, requestId }: Carrier, captures: readonly string[]) {
    // Handlers read only these members, and an IncomingMessage is a whole stream.
    const message = {
      socket: req.socket,
      method: call.method,
      url: call.path,
      complete: true,
      headers: {
        host: req.headers.host,
        authorization: req.headers.authorization,
        'content-type': 'application/json',
        'content-length': String(call.body.length),
        'x-deadline-ms': call.deadlineMs?.toString() ?? req.headers['x-deadline-ms'],
        'idempotency-key': call.idempotencyKey,
      },
    } as unknown as IncomingMessage;
    inheritSchedule(message, req);
    super(message, res, captures);
    this.state.requestId = requestId;
    this.state.callBody = call.body;
  }

  override set(): void {}
}

async function runCall(
  exchange: CallExchange,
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

function rejectRoute({ method, path }: CallExchange): never {
  throw new RequestProblem(
    'notFound',
    `${method} ${path.slice(0, 200)} cannot share a request`,
    `Send it in its own request. These routes can share one: ${shareableRoutes.join(', ')}.`,
  );
}
