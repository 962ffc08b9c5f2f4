import type { IncomingMessage, RequestListener, Server, ServerResponse } from 'node:http';

/** For so long requests are begun in a turn of the event loop. */
const turnMs = 2;

const arrival = Symbol('when its head has come');
type Arrived = IncomingMessage & { [arrival]?: number };

/** On the clock of `performance`: a request may have waited before it was begun. */
export const arrivedAtMs = (request: Arrived): number => request[arrival] ?? performance.now();

/**
 * Node accepts one connection in each turn of its event loop, and hears the cluster once. When a
 * turn begins whatever thousands of clients have sent, newcomers wait for half a minute, of which
 * no deadline knows, and so does every answer of the cluster. So what does not fit into a turn is
 * begun in the next ones, and while connections come, a turn takes one of them and one request.
 *
 * No request is begun from within the parser: that has read its head only, and a body that came in
 * the same packet would have to be waited for, with a timer and listeners.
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
