import type { Metadata, MethodDefinition, sendUnaryData } from '@grpc/grpc-js';
import { assert } from '../../common/assert.ts';
import { type AccessContext, AccessControl } from '../../server/access/access-control.ts';
import type { ServerContext } from '../../server/core/server-context.ts';
import { createClientHandlers } from '../../server/rpc/client-service.ts';
import { ClientToServer } from '../../transport/grpc/proto-definitions.ts';
import {
  type LocalClientCall,
  type LocalServerCall,
  startLocalCall,
} from '../../transport/local/local-call.ts';
import type { Environment } from '../cluster/environment.ts';
import type { SimulatedProcess } from '../cluster/process.ts';

type Method = MethodDefinition<unknown, unknown>;
type Handler = (call: LocalServerCall, callback: sendUnaryData<unknown>) => void;

const methods = new Map(
  Object.entries(ClientToServer.service as Record<string, Method>).map(
    ([name, method]) => [method.path, { ...method, name }] as const,
  ),
);
const handlersByProcess = new WeakMap<SimulatedProcess, Record<string, Handler>>();
const keepBytes = (bytes: unknown): Buffer => bytes as Buffer;

export type RpcRequest = {
  readonly path: string;
  readonly metadata: Metadata;
  readonly deadline: number;
};

export function findMethod(path: string): Method & { readonly name: string } {
  const method = methods.get(path);
  assert(method !== undefined, `the client service has no method ${path}`);
  return method;
}

/**
 * Starts a call of the shipped RPC handlers in a simulated process. The returned end takes and gives
 * encoded messages. `message` is the only request of a method whose requests are not a stream.
 */
export function startRpc(
  process: SimulatedProcess,
  env: Environment,
  { path, metadata, deadline }: RpcRequest,
  message?: Buffer,
): LocalClientCall {
  const method = findMethod(path);
  const handlers = handlersByProcess.get(process) ?? createHandlers(process, env);
  handlersByProcess.set(process, handlers);
  const handle = (call: LocalServerCall): void =>
    handlers[method.name]?.(Object.assign(call, { getDeadline: () => deadline }), (error, reply) =>
      error ? call.emit('error', error) : call.end(reply),
    );
  const encoded = { ...method, requestSerialize: keepBytes, responseDeserialize: keepBytes };
  return startLocalCall(encoded, handle, metadata, message);
}

/** The context lacks security, files and diagnostics, which writes, reads and watches do not use. */
function createHandlers({ host, replica, archive }: SimulatedProcess, env: Environment) {
  const nodeId = replica.identity.id;
  const credentials = { current: { mode: 'off' } };
  const context = {
    ...host,
    nodeId,
    archive,
    access: new AccessControl({ ...host, credentials } as unknown as AccessContext),
    cluster: () => host.host.view().cluster,
    callers: new Set(),
    onRequestError: (error: unknown) => env.fail(`${nodeId} failed a request: ${error}`),
  };
  const handlers = createClientHandlers(context as unknown as ServerContext);
  return handlers as unknown as Record<string, Handler>;
}
