import type { Exchange } from './exchange.ts';

/** A connection on which nothing moves is cut off otherwise. */
const silenceMs = 60_000;

/** For requests that are answered late: tells when whoever has asked has gone. */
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
