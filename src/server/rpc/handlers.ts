import type {
  handleBidiStreamingCall,
  handleServerStreamingCall,
  handleUnaryCall,
  ServerDuplexStream,
  ServerUnaryCall,
  ServerWritableStream,
} from '@grpc/grpc-js';
import { status } from '@grpc/grpc-js';
import { system } from '../../common/platform/system.ts';
import type { Refused } from '../../transport/generated/gossipraft/Refused.ts';
import { RpcCaller } from '../access/rpc-caller.ts';
import { endStreamWith } from './end-stream.ts';

/** The fields with which every request identifies its target cluster. */
export type ClusterRequest = {
  readonly clusterId: string;
  readonly clusterName: string;
  readonly token?: string;
};
/** A reply that rejects a request. The request had no effect. */
export type RefusedReply = { readonly refused: Refused };

/**
 * A unary handler. It calls `reply` once, synchronously or later; a rejected promise fails the
 * call. `remainingMs` is the time until the client's deadline.
 */
export type UnaryHandler<Request, Reply> = (
  request: Request,
  reply: (reply: Reply) => void,
  remainingMs: number,
  caller: RpcCaller,
  call: ServerUnaryCall<Request, unknown>,
) => Promise<void> | void;
export type ServerStreamHandler<Request, Reply> = (
  call: ServerWritableStream<Request, Reply>,
) => void;
/** Handles or rejects the individual messages of a bidirectional stream. */
export type StreamHandler<Request> = {
  handle(request: Request): void;
  reject(request: Request, refused: Refused): void;
};

export type RequestGuard = {
  /** Returns the reason to reject a request, or undefined to accept it. */
  check(request: ClusterRequest): Refused | undefined;
  /** Logs an error that a handler threw. */
  onError(error: unknown): void;
};

/**
 * Logs a handler's exception and converts it to a gRPC error status. A refusal would be wrong,
 * because the request may have had an effect. An error in the consensus core still stops the
 * server: `Host` throws it again from a timer.
 */
function failCall(guard: RequestGuard, error: unknown): { code: status; details: string } {
  guard.onError(error);
  return { code: status.INTERNAL, details: String(error) };
}

export const wrapUnary =
  <Request extends ClusterRequest, Reply>(
    guard: RequestGuard,
    handle: UnaryHandler<Request, Reply>,
  ): handleUnaryCall<Request, Reply | RefusedReply> =>
  (call, callback) => {
    const { request } = call;
    const refused = guard.check(request);
    if (refused !== undefined) {
      callback(null, { refused });
      return;
    }
    const remainingMs = Number(call.getDeadline()) - system.wallNow();
    const caller = new RpcCaller(call).forward(request.token);
    const run = async () =>
      handle(request, reply => callback(null, reply), remainingMs, caller, call);
    run().catch(error => callback(failCall(guard, error)));
  };

/** Wraps a server-streaming handler. `toFinalReply` turns a rejection into the last message. */
export const wrapServerStream =
  <Request extends ClusterRequest, Reply>(
    guard: RequestGuard,
    handle: ServerStreamHandler<Request, Reply>,
    toFinalReply: (refused: Refused) => Reply,
  ): handleServerStreamingCall<Request, Reply> =>
  call => {
    const refused = guard.check(call.request);
    try {
      if (refused !== undefined) endStreamWith(call, toFinalReply(refused));
      else handle(call);
    } catch (error) {
      call.emit('error', failCall(guard, error));
    }
  };

/** Wraps a bidirectional handler. The server ends its side when the client ends its own. */
export const wrapBidiStream =
  <Request extends ClusterRequest, Reply>(
    guard: RequestGuard,
    createHandler: (call: ServerDuplexStream<Request, Reply>) => StreamHandler<Request>,
  ): handleBidiStreamingCall<Request, Reply> =>
  call => {
    const handler = createHandler(call);
    call.on('end', () => call.end());
    call.on('data', (request: Request) => {
      const refused = guard.check(request);
      try {
        if (refused !== undefined) handler.reject(request, refused);
        else handler.handle(request);
      } catch (error) {
        call.emit('error', failCall(guard, error));
      }
    });
  };
