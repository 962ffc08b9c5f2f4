import type { Metadata, MethodDefinition, sendUnaryData } from '@grpc/grpc-js';
import { assert } from '../../common/assert.ts';
import { type AccessContext, AccessControl } from '../../server/access/access-control.ts';
import type { ServerContext } from '../../server/core/server-context.ts';
import { createClientHandlers } from '../../server/rpc/client-service.ts';
import { createLocalServer } from '../../server/rpc/local-server.ts';
import { ClientToServer } from '../../transport/grpc/proto-definitions.ts';
import type { LocalCaller, LocalLink } from '../../transport/local/local-server.ts';
import type { Environment } from '../cluster/environment.ts';
import type { SimulatedProcess } from '../cluster/process.ts';
import { type ClientEnd, type ServerEnd, startCall } from './grpc-call.ts';

type Method = MethodDefinition<unknown, unknown>;
type Handler = (call: ServerEnd, callback: sendUnaryData<unknown>) => void;

const methods = new Map(
  Object.entries(ClientToServer.service as Record<string, Method>).map(
    ([name, method]) => [method.path, { ...method, name }] as const,
  ),
);
type Served = { readonly context: ServerContext; readonly handlers: Record<string, Handler> };
const servedByProcess = new WeakMap<SimulatedProcess, Served>();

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
): ClientEnd {
  const method = findMethod(path);
  const { handlers } = serve(process, env);
  const handle = (call: ServerEnd): void =>
    handlers[method.name]?.(Object.assign(call, { getDeadline: () => deadline }), (error, reply) =>
      error ? call.emit('error', error) : call.end(reply),
    );
  return startCall(method, handle, metadata, message);
}

/** The shipped seam to a process. Its calls wait while the process is paused, and end when it exits. */
export function openLocalLink(
  process: SimulatedProcess,
  env: Environment,
  caller: LocalCaller,
): LocalLink {
  const { context } = serve(process, env);
  const link = createLocalServer(context, run => process.runIfAlive(run)).connect(caller);
  assert(link !== undefined, 'the server has no seam');
  process.onExit(() => link.close());
  env.coverage.increment('client linked to the server in its process');
  return link;
}

function serve(process: SimulatedProcess, env: Environment): Served {
  const served = servedByProcess.get(process) ?? createHandlers(process, env);
  servedByProcess.set(process, served);
  return served;
}

/** The context lacks security, files and diagnostics, which writes, reads and watches do not use. */
function createHandlers({ host, replica, archive }: SimulatedProcess, env: Environment): Served {
  const nodeId = replica.identity.id;
  const credentials = { current: { mode: 'off' } };
  const context = {
    ...host,
    nodeId,
    archive,
    credentials,
    access: new AccessControl({ ...host, credentials } as unknown as AccessContext),
    cluster: () => host.host.view().cluster,
    callers: new Set(),
    onRequestError: (error: unknown) => env.fail(`${nodeId} failed a request: ${error}`),
  } as unknown as ServerContext;
  return { context, handlers: createClientHandlers(context) as unknown as Served['handlers'] };
}
