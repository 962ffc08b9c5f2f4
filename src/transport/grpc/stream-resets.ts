import {
  constants,
  type Http2Session,
  type Http2Stream,
  type ServerHttp2Session,
} from 'node:http2';

/*
 * A client cancels a call by resetting its stream. Against the Rapid Reset attack (CVE-2023-44487),
 * node:http2 limits resets with a token bucket, and fails a connection that empties it. The default
 * bucket is too small for a client that cancels all its watches.
 */

/** The options of a server session. The rate is per second. */
export const resetLimit = { streamResetBurst: 40_000, streamResetRate: 2000 } as const;

/** Leaves a margin for the resets of streams that have already closed, which cause no event. */
const usableFraction = 0.8;
const streamIdMax = 2 ** 31 - 1;
const resetCounters = new WeakMap<Http2Session, () => void>();

/**
 * Drains a session gracefully before it reaches the reset limit, which no longer applies then. Open
 * calls continue, and the client makes new ones on a new connection.
 */
export function drainBeforeResetLimit(session: ServerHttp2Session): void {
  const tokensMax = usableFraction * resetLimit.streamResetBurst;
  const tokensPerMs = (usableFraction * resetLimit.streamResetRate) / 1000;
  let tokens = tokensMax;
  let updatedAtMs = performance.now();
  let isDraining = false;
  const countReset = (): void => {
    const nowMs = performance.now();
    tokens = Math.min(tokensMax, tokens + (nowMs - updatedAtMs) * tokensPerMs) - 1;
    updatedAtMs = nowMs;
    if (tokens >= 0 || isDraining) return;
    isDraining = true;
    drain(session);
  };
  function countIfReset(this: Http2Stream): void {
    if (!this.aborted && this.rstCode !== constants.NGHTTP2_NO_ERROR) countReset();
  }
  resetCounters.set(session, countReset);
  // One read can hold thousands of resets, and only `aborted` is emitted before the next is parsed.
  // A stream whose response has ended does not emit it.
  session.on('stream', stream => stream.on('aborted', countReset).on('close', countIfReset));
}

/**
 * Counts a stream that has closed normally as if it had been reset. A client may cancel many calls
 * by ending them all first, and its resets then arrive after the streams have closed.
 */
export function countLateReset(session: Http2Session, stream: Http2Stream): void {
  if (!stream.aborted && stream.rstCode === constants.NGHTTP2_NO_ERROR)
    resetCounters.get(session)?.();
}

/**
 * Sends two GOAWAY frames (RFC 9113, 6.8). The first names no last stream, because the current read
 * may start more calls, and a client would repeat those as if they had not run.
 */
function drain(session: ServerHttp2Session): void {
  if (session.destroyed) return;
  session.goaway(constants.NGHTTP2_NO_ERROR, streamIdMax);
  setImmediate(() => {
    if (!session.destroyed) session.goaway();
  });
  // A Node.js client replies with a GOAWAY, on which node:http2 calls `close`. A closed session
  // cannot ping, so the keep-alive of grpc-js would destroy it with its open calls. Skip that call.
  session.once('goaway', () => {
    session.close = () => void Reflect.deleteProperty(session, 'close');
  });
}
