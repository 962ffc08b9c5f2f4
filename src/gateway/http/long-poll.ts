import type { Exchange } from './exchange.ts';

/** Added to the wait time so that the socket's idle timeout does not end a long poll. */
const silenceMs = 60_000;

/**
 * Returns a signal that aborts when the client disconnects. For a long poll (`waitMs` > 0), also
 * extends the socket timeout and releases the request's concurrency permit.
 */
export function goneWith(ctx: Exchange, waitMs: number): AbortSignal {
  const gone = new AbortController();
  ctx.res.once('close', () => gone.abort());
  if (ctx.res.closed) gone.abort();
  if (waitMs > 0) {
    ctx.req.socket.setTimeout(waitMs + silenceMs);
    ctx.state.visit?.leave();
  }
  return gone.signal;
}
