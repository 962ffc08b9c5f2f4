import { randomUUID } from 'node:crypto';
import { createServer, type RequestListener, type Server, type ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { createProblem } from '../../api/core/problem.ts';
import type { StreamLimiter } from '../watch/stream-limiter.ts';
import { handleFramingErrors } from './guards/framing-errors.ts';
import { securityHeaders } from './guards/origin-check.ts';
import { type LastResponses, orderPipelinedRequests } from './guards/pipelining.ts';
import { scheduleRequests } from './guards/request-scheduler.ts';

export type HttpLimits = {
  /** The maximum number of connections served concurrently. */
  readonly connectionsMax: number;
  /** How long a client may take to send the request headers. */
  readonly headersTimeoutMs: number;
  readonly requestTimeoutMs: number;
  /** A connection is closed after this long without traffic in either direction. */
  readonly idleTimeoutMs: number;
};

export const defaultHttpLimits: HttpLimits = {
  connectionsMax: 8192,
  headersTimeoutMs: 10_000,
  requestTimeoutMs: 120_000,
  idleTimeoutMs: 120_000,
};

/** This many connections over the limit get a 503. Further ones are dropped without a response. */
const overflowConnectionsMax = 64;
const closeGraceMs = 1000;
const retryAfterSeconds = 1;
/**
 * How often Node.js checks connections within one timeout period. By default it checks only every
 * 30 s, however short the timeout is.
 */
const checksPerTimeout = 10;

/** Creates an HTTP server with a connection limit and timeouts for slow clients. */
export function createHttpServer(
  handle: RequestListener,
  limits: HttpLimits = defaultHttpLimits,
  /** Streams have their own limit and do not count towards `connectionsMax`. */
  streams: Pick<StreamLimiter, 'count' | 'max'> = { count: 0, max: 0 },
): Server {
  const rejectedSockets = new WeakSet<Socket>();
  const server = createServer({
    requireHostHeader: false,
    headersTimeout: limits.headersTimeoutMs,
    requestTimeout: limits.requestTimeoutMs,
    connectionsCheckingInterval: Math.ceil(limits.headersTimeoutMs / checksPerTimeout),
  });
  const lastResponses: LastResponses = new WeakMap();
  const scheduledListener = scheduleRequests(server, handle, rejectedSockets);
  const admit: RequestListener = (request, response) => {
    if (rejectedSockets.has(request.socket)) rejectConnection(response, limits.connectionsMax);
    else scheduledListener(request, response);
  };
  server.on('request', orderPipelinedRequests(lastResponses, admit));
  server.maxConnections = limits.connectionsMax + streams.max + overflowConnectionsMax;
  server.timeout = limits.idleTimeoutMs;
  // The idle timeout also applies between requests. A separate one would cost two timers per
  // request, and Node's default of 5 s closes connections that a load balancer is about to reuse.
  server.keepAliveTimeout = 0;
  let connectionCount = 0;
  server.on('connection', socket => {
    connectionCount += 1;
    socket.once('close', () => {
      connectionCount -= 1;
    });
    if (connectionCount - streams.count <= limits.connectionsMax) return;
    rejectedSockets.add(socket);
    const timer = setTimeout(() => socket.destroy(), closeGraceMs);
    socket.once('close', () => clearTimeout(timer));
  });
  handleFramingErrors(server, lastResponses);
  return server;
}

function rejectConnection(response: ServerResponse, connectionsMax: number): void {
  const problem = createProblem({
    code: 'tooManyConnections',
    detail: `this gateway has reached its limit of ${connectionsMax} connections`,
    hint: 'Close unused connections, or raise limits.httpConnectionsMax in the configuration.',
    outcome: 'rejected',
    request: randomUUID(),
  });
  response.writeHead(problem.status, {
    ...securityHeaders,
    'Content-Type': 'application/problem+json',
    'Retry-After': String(retryAfterSeconds),
    Connection: 'close',
  });
  response.end(JSON.stringify(problem));
}
