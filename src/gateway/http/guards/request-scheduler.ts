import type { IncomingMessage, RequestListener, Server, ServerResponse } from 'node:http';

/** The time budget for starting requests in one event-loop iteration. */
const turnMs = 2;

const arrival = Symbol('request arrival time');
type Arrived = IncomingMessage & { [arrival]?: number };

/** Returns the `performance.now()` time at which the headers arrived, before any queueing. */
export const arrivedAtMs = (request: Arrived): number => request[arrival] ?? performance.now();

/**
 * Spreads request handling over short event-loop iterations.
 *
 * In each iteration, Node.js accepts one connection and polls the cluster's sockets once. If an
 * iteration started thousands of requests, cluster responses would be delayed and new connections
 * could wait 30 s, unseen by any deadline. Requests beyond the time budget are therefore deferred.
 * While connections are arriving, each iteration starts only one request.
 *
 * A request never starts inside the parser callback. Only the headers are parsed at that point, so
 * even a body from the same packet would need a timer and listeners.
 */
export function inShortTurns(server: Server, handle: RequestListener): RequestListener {
  const waiting: (readonly [IncomingMessage, ServerResponse])[] = [];
  let isNextPlanned = false;
  let hasNewcomer = false;
  const planNext = (): void => {
    if (!isNextPlanned) setImmediate(beginTurn);
    isNextPlanned = true;
  };
  const beginTurn = (): void => {
    const endsAtMs = hasNewcomer ? 0 : performance.now() + turnMs;
    [isNextPlanned, hasNewcomer] = [false, false];
    do {
      const next = waiting.shift();
      if (next === undefined) return;
      handle(...next);
    } while (performance.now() < endsAtMs);
    planNext();
  };
  server.on('connection', () => {
    hasNewcomer = true;
    planNext();
  });
  return (request: Arrived, response) => {
    request[arrival] = performance.now();
    waiting.push([request, response]);
    planNext();
  };
}
