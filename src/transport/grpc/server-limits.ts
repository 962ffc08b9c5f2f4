import type { Http2Server, Http2Stream } from 'node:http2';
import { type Server, ServerInterceptingCall, type ServerInterceptor, status } from '@grpc/grpc-js';
import type { StreamLimiter } from './stream-limiter.ts';
import { drainBeforeResetLimit, resetLimit } from './stream-resets.ts';

/** Private members of the pinned grpc-js, which has no public access to its HTTP/2 objects. */
type ServerInternals = {
  readonly commonServerOptions: object;
  createHttp2Server(...parameters: unknown[]): Http2Server;
};
type CallInternals = { readonly stream: Http2Stream };

/** Applies our handling of stream resets. Call it before the server listens. */
export function allowMassCancellation(server: Server): void {
  const internals = server as unknown as ServerInternals;
  Object.assign(internals.commonServerOptions, resetLimit);
  const create = internals.createHttp2Server.bind(server);
  internals.createHttp2Server = (...parameters) =>
    create(...parameters).on('session', drainBeforeResetLimit);
}

/** Returns an interceptor that refuses streaming calls beyond the limits. No wrapper may precede it. */
export const limitStreams =
  (limiter: StreamLimiter): ServerInterceptor =>
  ({ path, requestStream, responseStream }, call) => {
    const { stream } = call as unknown as CallInternals;
    const details = requestStream || responseStream ? limiter.admit(stream, path) : undefined;
    // grpc-js needs only the interface, so admitted calls avoid the cost of a wrapper.
    if (details === undefined) return call as ServerInterceptingCall;
    const start = (): void => call.sendStatus({ code: status.RESOURCE_EXHAUSTED, details });
    return new ServerInterceptingCall(call, { start });
  };
