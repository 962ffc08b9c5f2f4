import { once } from 'node:events';
import { promisify } from 'node:util';
import { credentials, type ServerDuplexStream, type sendUnaryData } from '@grpc/grpc-js';
import type { ExecutionContext } from 'ava';
import { startGrpcServer } from '../../../src/transport/grpc/grpc-server.ts';
import { ServerToServer } from '../../../src/transport/grpc/proto-definitions.ts';
import { freePorts } from '../../fixtures/free-ports.ts';
import type { StreamSubject } from './stream-conformance.ts';

const host = '127.0.0.1';

function echo(call: ServerDuplexStream<object, object>): void {
  call.on('data', () => call.write({})).on('end', () => call.end());
}

/**
 * Never ends its response. A client that cancels ends its requests first, and fails its own
 * connection on over 1,000 responses to streams that it has reset.
 */
const Heartbeat: typeof echo = call => void call.on('data', () => call.write({}));

/** Starts our gRPC server with handlers that respond to each request, and connects to it. */
export async function startNativeSubject(t: ExecutionContext) {
  const [port = 0] = await freePorts(1);
  const RequestVote = (_: unknown, callback: sendUnaryData<object>) => callback(null, {});
  const implementation = { Heartbeat, PullEntries: echo, UpdatePosition: echo, RequestVote };
  const definition = ServerToServer.service;
  const server = await startGrpcServer({ host, port }, [{ definition, implementation }]);
  t.teardown(() => server.close());
  const client = new ServerToServer(`${host}:${port}`, credentials.createInsecure(), {
    'grpc.use_local_subchannel_pool': 1,
    'grpc.enable_http_proxy': 0,
  });
  t.teardown(() => client.close());
  const vote = promisify((done: (error: unknown) => void) => client.requestVote({}, done));
  const subject: StreamSubject = {
    open: () => client.heartbeat(),
    request: {},
    callOthers: () => Promise.all([vote(), once(client.pullEntries().end({}), 'data')]),
  };
  return { server, client, subject, vote };
}
