import { type Server, ServerInterceptingCall, type ServerInterceptor, status } from '@grpc/grpc-js';
import { findBaseCall, findServerInternals } from './internals.ts';
import type { StreamLimiter } from './stream-limiter.ts';
import { drainBeforeResetLimit, resetLimit } from './stream-resets.ts';

/** Applies our handling of stream resets. Call it before the server listens. */
export function allowMassCancellation(server: Server): void {
  const internals = findServerInternals(server);
  if (internals === undefined) return;
  Object.assign(internals.commonServerOptions, resetLimit);
  const create = internals.createHttp2Server.bind(server);
  internals.createHttp2Server = (...parameters) =>
    create(...parameters).on('session', drainBeforeResetLimit);
}

/** Returns an interceptor that refuses streaming calls beyond the limits. */
export const limitStreams =
  (limiter: StreamLimiter): ServerInterceptor =>
  ({ path, requestStream, responseStream }, call) => {
    const stream = requestStream || responseStream ? findBaseCall(call)?.stream : undefined;
    const details = stream && limiter.admit(stream, path);
    // grpc-js needs only the interface, so admitted calls avoid the cost of a wrapper.
    if (details === undefined) return call as ServerInterceptingCall;
    const start = (): void => call.sendStatus({ code: status.RESOURCE_EXHAUSTED, details });
    return new ServerInterceptingCall(call, { start });
  };
