import { traceMaxBytes } from '../../../common/trace.ts';
import type { Exchange } from '../exchange.ts';

/** W3C Trace Context: a version, two IDs that are not zero, and flags. Later versions may add fields. */
const traceparentPattern =
  /^(?!ff)[\da-f]{2}-(?!0{32})[\da-f]{32}-(?!0{16})[\da-f]{16}-[\da-f]{2}(?:(?<!^00.*)-[!-~]{0,100})?$/;

/**
 * Returns the request's trace context as JSON. Tracing must not fail a write, so it ignores an
 * invalid `traceparent`, and a `tracestate` that is too large.
 */
export function readTraceHeaders(ctx: Pick<Exchange, 'get'>): string | undefined {
  const traceparent = ctx.get('traceparent');
  if (!traceparentPattern.test(traceparent)) return undefined;
  const trace = JSON.stringify({ traceparent, tracestate: ctx.get('tracestate') || undefined });
  return Buffer.byteLength(trace) <= traceMaxBytes ? trace : JSON.stringify({ traceparent });
}
