import type {
  ServerWritableStream,
  sendUnaryData,
  UntypedServiceImplementation,
} from '@grpc/grpc-js';
import { assert } from '../../common/assert.ts';
import type { Refused } from '../../transport/generated/gossipraft/Refused.ts';
import type { GrpcService } from '../../transport/grpc/grpc-server.ts';
import { isDenial, writeAccessStatus } from '../../transport/wire/access.ts';
import type { AccessControl } from '../access/access-control.ts';
import { RpcCaller } from '../access/rpc-caller.ts';
import { denyStream } from './end-stream.ts';
import { type RpcPermission, rpcPermissions } from './permissions.ts';

type Call = ServerWritableStream<{ token?: string; isBrief?: boolean } | undefined, unknown>;
type Callback = sendUnaryData<{ readonly refused?: Refused }>;
type Handler = (call: Call, callback?: Callback) => void;

/**
 * Wraps each method of a gRPC service in a check of its declared permission. Throws if a method has
 * no declared permission.
 */
export function protectService(
  access: AccessControl,
  { definition, implementation }: GrpcService,
): GrpcService {
  const handlers = Object.keys(definition).map(name => {
    const permission = rpcPermissions[name];
    assert(permission !== undefined, `the RPC ${name} must declare a permission`);
    const handle = (implementation[name] as Handler).bind(implementation);
    return [name, protectMethod(access, permission, handle)];
  });
  return {
    definition,
    implementation: Object.fromEntries(handlers) as UntypedServiceImplementation,
  };
}

const protectMethod =
  (access: AccessControl, permission: RpcPermission, handle: Handler): Handler =>
  (call, callback) => {
    if (!access.isEnabled) return handle(call, callback);
    const { request } = call;
    const caller = new RpcCaller(call).forward(request?.token);
    access.admit(caller, permission(request as never), refusal => {
      if (call.cancelled) return;
      if (refusal === undefined) {
        if (request?.isBrief !== true) access.countIfAnonymous(caller);
        handle(call, callback && reportDenials(callback));
      } else if (callback === undefined) denyStream(call, refusal);
      else callback(writeAccessStatus(refusal));
    });
  };

/** Turns a handler's own denial into the standard gRPC status. */
const reportDenials =
  (callback: Callback): Callback =>
  (error, reply) => {
    if (reply?.refused && isDenial(reply.refused)) callback(writeAccessStatus(reply.refused));
    else callback(error, reply);
  };
