import type { IncomingMessage, RequestListener, Server, ServerResponse } from 'node:http';

/** The time budget for starting requests in one event-loop iteration. */
const timeSliceMs = 2;

const arrivalTimeKey = Symbol('request arrival time');
type TimedRequest = IncomingMessage & { [arrivalTimeKey]?: number };

/** Returns the `performance.now()` time at which the headers arrived, before any queueing. */
export const getArrivalTimeMs = (request: TimedRequest): number =>
  request[arrivalTimeKey] ?? performance.now();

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
export function scheduleRequests(server: Server, handle: RequestListener): RequestListener {
  const queuedRequests: (readonly [IncomingMessage, ServerResponse])[] = [];
  let isScheduled = false;
  let hasNewConnection = false;
  const scheduleTimeSlice = (): void => {
    if (!isScheduled) setImmediate(runTimeSlice);
    isScheduled = true;
  };
  const runTimeSlice = (): void => {
    const endsAtMs = hasNewConnection ? 0 : performance.now() + timeSliceMs;
    [isScheduled, hasNewConnection] = [false, false];
    do {
      const next = queuedRequests.shift();
      if (next === undefined) return;
      handle(...next);
    } while (performance.now() < endsAtMs);
    scheduleTimeSlice();
  };
  server.on('connection', () => {
    hasNewConnection = true;
    scheduleTimeSlice();
  });
  return (request: TimedRequest, response) => {
    request[arrivalTimeKey] = performance.now();
    queuedRequests.push([request, response]);
    scheduleTimeSlice();
  };
}
