import { randomUUID } from 'node:crypto';
import { createServer, type RequestListener, type Server, type ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { problemOf } from '../../api/core/problem.ts';
import { answerFramingErrors } from './guards/framing-errors.ts';
import { answerHeaders } from './guards/origin-check.ts';
import { inOrder, type NewestAnswers } from './guards/pipelining.ts';
import { inShortTurns } from './guards/request-scheduler.ts';
import type { StreamLimiter } from './guards/stream-limiter.ts';

export type DoorLimits = {
  /** The maximum number of connections served concurrently. */
  readonly connectionsMax: number;
  /** How long a client may take to send the request headers. */
  readonly headersTimeoutMs: number;
  readonly requestTimeoutMs: number;
  /** A connection is closed after this long without traffic in either direction. */
  readonly silenceMs: number;
};

export const doorLimits: DoorLimits = {
  connectionsMax: 4096,
  headersTimeoutMs: 10_000,
  requestTimeoutMs: 120_000,
  silenceMs: 120_000,
};

/** This many connections over the limit get a 503. Further ones are dropped without a response. */
const spareConnections = 64;
const farewellMs = 1000;
const retryAfterSeconds = 1;
/** By default, Node.js checks timeouts only every 30 s, however short they are. */
const looksPerTimeout = 10;

/** Creates an HTTP server with a connection limit and timeouts for slow clients. */
export function createDoor(
  handle: RequestListener,
  limits: DoorLimits = doorLimits,
  /** Streams have their own limit and do not count towards `connectionsMax`. */
  streams: Pick<StreamLimiter, 'count' | 'max'> = { count: 0, max: 0 },
): Server {
  const turnedAway = new WeakSet<Socket>();
  const server = createServer({
    requireHostHeader: false,
    headersTimeout: limits.headersTimeoutMs,
    requestTimeout: limits.requestTimeoutMs,
    connectionsCheckingInterval: Math.ceil(limits.headersTimeoutMs / looksPerTimeout),
  });
  const newest: NewestAnswers = new WeakMap();
  const begin = inShortTurns(server, (request, response) => {
    if (turnedAway.has(request.socket)) turnAway(response, limits.connectionsMax);
    else handle(request, response);
  });
  server.on('request', inOrder(newest, begin));
  server.maxConnections = limits.connectionsMax + streams.max + spareConnections;
  server.timeout = limits.silenceMs;
  let open = 0;
  server.on('connection', socket => {
    open += 1;
    socket.once('close', () => {
      open -= 1;
    });
    if (open - streams.count <= limits.connectionsMax) return;
    turnedAway.add(socket);
    const timer = setTimeout(() => socket.destroy(), farewellMs);
    socket.once('close', () => clearTimeout(timer));
  });
  answerFramingErrors(server, newest);
  return server;
}

function turnAway(response: ServerResponse, connectionsMax: number): void {
  const problem = problemOf({
    code: 'tooManyConnections',
    detail: `this gateway has reached its limit of ${connectionsMax} connections`,
    hint: 'Close unused connections, or raise limits.httpConnectionsMax in the configuration.',
    outcome: 'rejected',
    request: randomUUID(),
  });
  response.writeHead(problem.status, {
    ...answerHeaders,
    'Content-Type': 'application/problem+json',
    'Retry-After': String(retryAfterSeconds),
    Connection: 'close',
  });
  response.end(JSON.stringify(problem));
}
