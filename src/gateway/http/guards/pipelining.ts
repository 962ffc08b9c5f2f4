import type { RequestListener, ServerResponse } from 'node:http';
import type { Duplex } from 'node:stream';

/** By connection, the answer to the request that came last. */
export type NewestAnswers = WeakMap<Duplex, ServerResponse>;

/**
 * A client may send its next request before the last one is answered (RFC 9112 §9.3.2). They take
 * effect in their order: a deletion that came behind a write, and was done before it, would leave
 * the key there.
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
