import type { RequestListener, ServerResponse } from 'node:http';
import type { Duplex } from 'node:stream';

/** The response to the most recent request on each connection. */
export type NewestAnswers = WeakMap<Duplex, ServerResponse>;

/**
 * Runs pipelined requests (RFC 9112 §9.3.2) one at a time, in order. Otherwise a DELETE could
 * overtake the PUT before it and leave the key in place.
 */
export function inOrder(newest: NewestAnswers, handle: RequestListener): RequestListener {
  return (request, response) => {
    const { socket } = request;
    const before = newest.get(socket);
    newest.set(socket, response);
    if (before === undefined || before.writableEnded) handle(request, response);
    else before.once('close', () => socket.destroyed || handle(request, response));
  };
}
