import type { RequestListener, ServerResponse } from 'node:http';
import type { Duplex } from 'node:stream';

/** The response to the most recent request on each connection. */
export type LastResponses = WeakMap<Duplex, ServerResponse>;

/**
 * Runs pipelined requests (RFC 9112 §9.3.2) one at a time, in order. Otherwise a DELETE could
 * overtake the PUT before it and leave the key in place. A response gets the socket once its
 * predecessor has been sent, so a client that does not read holds one response at most.
 */
export function orderPipelinedRequests(
  lastResponses: LastResponses,
  handle: RequestListener,
): RequestListener {
  return (request, response) => {
    const { socket } = request;
    const previousResponse = lastResponses.get(socket);
    lastResponses.set(socket, response);
    if (previousResponse === undefined || response.socket !== null) handle(request, response);
    else previousResponse.once('close', () => socket.destroyed || handle(request, response));
  };
}
