import type { Exchange } from './exchange.ts';

/** Added to the wait time so that the socket's idle timeout does not end a long poll. */
const idleMarginMs = 60_000;

/**
 * Returns a signal that aborts when the client disconnects. For a long poll (`waitMs` > 0), also
 * extends the socket timeout and releases the request's concurrency permit.
 */
export function disconnectSignal(ctx: Exchange, waitMs: number): AbortSignal {
  const controller = new AbortController();
  ctx.res.once('close', () => controller.abort());
  if (ctx.res.closed) controller.abort();
  if (waitMs > 0) markLongPoll(ctx, waitMs);
  return controller.signal;
}

export function markLongPoll(ctx: Exchange, waitMs: number): void {
  ctx.req.socket.setTimeout(waitMs + idleMarginMs);
  ctx.state.permit?.release();
  ctx.state.isLongPoll = true;
}
