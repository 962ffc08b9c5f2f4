import { once } from 'node:events';
import { connect, createServer, type Socket } from 'node:net';
import { credentials, type ServiceError, status } from '@grpc/grpc-js';
import test, { type ExecutionContext } from 'ava';
import type { Endpoint } from '../../../src/common/addresses.ts';
import { mebibyte } from '../../../src/common/types.ts';
import type { ServerToServerHandlers } from '../../../src/transport/generated/gossipraft/ServerToServer.ts';
import {
  type GrpcServerOptions,
  startGrpcServer,
} from '../../../src/transport/grpc/grpc-server.ts';
import { ServerToServer } from '../../../src/transport/grpc/proto-definitions.ts';
import { abandonHttp2 } from '../../fixtures/abandon-http2.ts';
import { freePorts } from '../../fixtures/free-ports.ts';
import { until } from '../../fixtures/until.ts';

const host = '127.0.0.1';

/** A server that counts the heartbeat streams that are open to it. */
async function countingServer(t: ExecutionContext, options: GrpcServerOptions = {}) {
  const [port = 0] = await freePorts(1);
  const openCalls = new Set<unknown>();
  const Heartbeat: ServerToServerHandlers['Heartbeat'] = call => {
    openCalls.add(call);
    call.resume();
    call.on('end', () => call.end());
    call.on('finish', () => openCalls.delete(call));
    call.on('cancelled', () => openCalls.delete(call));
    call.on('error', () => openCalls.delete(call));
  };
  const refusals: string[] = [];
  const server = await startGrpcServer(
    { host, port },
    [{ definition: ServerToServer.service, implementation: { Heartbeat } }],
    { refused: (_, reason) => refusals.push(reason), ...options },
  );
  t.teardown(() => server.close());
  return { server, port, open: openCalls, refusals };
}

function connectClient(t: ExecutionContext, port: number) {
  const client = new ServerToServer(`${host}:${port}`, credentials.createInsecure(), {
    'grpc.use_local_subchannel_pool': 1,
  });
  t.teardown(() => client.close());
  const openStream = () => {
    const stream = client.heartbeat();
    stream.on('error', () => undefined);
    return stream;
  };
  return openStream;
}

async function socketTo(t: ExecutionContext, port: number): Promise<Socket> {
  const socket = connect(port, host);
  t.teardown(() => socket.destroy());
  socket.on('error', () => undefined);
  await once(socket, 'connect');
  return socket;
}

const isClosed = (socket: Socket) => until('the connection is closed', () => socket.closed);

test('the gRPC server retries listening on a busy port until the port is free', async t => {
  const [port = 0] = await freePorts(1);
  const blockingServer = createServer().listen(port, host);
  await once(blockingServer, 'listening');
  const pendingStart = startGrpcServer({ host, port }, [], { retryMs: 20_000 });
  const first = await Promise.race([pendingStart, once(blockingServer, 'error'), sleep(300)]);
  t.is(first, undefined);
  blockingServer.close();
  const server = await pendingStart;
  const socket = await socketTo(t, port);
  await server.close();
  await isClosed(socket);
});

const sleep = (ms: number): Promise<undefined> =>
  new Promise(resolve => setTimeout(() => resolve(undefined), ms));

test('listen throws a StartupError while the port is in use and succeeds once it is free', async t => {
  const { server } = await countingServer(t);
  const [port = 0] = await freePorts(1);
  const blockingServer = createServer().listen(port, host);
  await once(blockingServer, 'listening');
  const endpoint: Endpoint = { host, port };
  const message = new RegExp(`^cannot listen on ${host}:${port}: the port is in use; `);
  await t.throwsAsync(server.listen(endpoint), { name: 'StartupError', message });
  await once(blockingServer.close(), 'close');
  await server.listen(endpoint);
  await socketTo(t, port);
});

test('the gRPC server closes new connections above connectionsMax and keeps serving existing ones', async t => {
  const { port, open: openCalls, refusals } = await countingServer(t, { connectionsMax: 3 });
  const openStream = connectClient(t, port);
  openStream();
  await until('the first stream is open', () => openCalls.size === 1);
  const admittedSockets = [await socketTo(t, port), await socketTo(t, port)];
  const excessSockets = await Promise.all(Array.from({ length: 20 }, () => socketTo(t, port)));
  await Promise.all(excessSockets.map(isClosed));
  await until('all rejections are reported', () => refusals.length === excessSockets.length);
  t.true(refusals.every(reason => reason === 'the limit of 3 connections is reached'));
  openStream();
  await until('the first connection opens another stream', () => openCalls.size === 2);
  for (const socket of admittedSockets) socket.destroy();
});

test('the gRPC server closes connections that send no complete HTTP/2 preface, HTTP/1.1 or unexpected TLS, and reports each reason', async t => {
  const { port, refusals } = await countingServer(t, { prefaceTimeoutMs: 1000 });
  const silent = await socketTo(t, port);
  const slowSocket = await socketTo(t, port);
  slowSocket.write('PRI * HTTP');
  const web = await socketTo(t, port);
  web.write('GET / HTTP/1.1\r\nHost: localhost\r\n\r\n');
  const tls = await socketTo(t, port);
  tls.write(Buffer.concat([Buffer.from([22, 3, 1, 2, 0, 1, 0, 1, 252, 3, 3]), Buffer.alloc(32)]));
  await Promise.all([silent, slowSocket, web, tls].map(isClosed));
  const count = (reason: string) => refusals.filter(text => text === reason).length;
  t.is(count('timed out waiting for the HTTP/2 preface'), 2);
  t.is(count('unsupported protocol: expected gRPC'), 1);
  t.is(count('the client uses TLS, but security is off on this server'), 1);
  t.is(refusals.length, 4);
});

test('stopListening closes one port’s connections and refuses new ones, while the gRPC server’s other port keeps its streams', async t => {
  const { server, port, open: openCalls } = await countingServer(t);
  const [secondPort = 0] = await freePorts(1);
  await server.listen({ host, port: secondPort });
  const survivingStream = connectClient(t, secondPort)();
  const closedStream = connectClient(t, port)();
  await until('both streams are open', () => openCalls.size === 2);
  const streamError = once(closedStream, 'error');
  server.stopListening({ host, port });
  await streamError;
  await until('one stream remains', () => openCalls.size === 1);
  const refused = connect(port, host);
  const [error] = await once(refused, 'error');
  t.is((error as NodeJS.ErrnoException).code, 'ECONNREFUSED');
  survivingStream.cancel();
});

test('closing the gRPC server ends its open streams, and the client receives an error', async t => {
  const { server, port, open: openCalls } = await countingServer(t);
  const streamError = once(connectClient(t, port)(), 'error');
  await until('the stream is open', () => openCalls.size === 1);
  await server.close();
  await streamError;
  await until('all streams are closed', () => openCalls.size === 0);
  t.is(openCalls.size, 0);
});

test('the gRPC server rejects a 5 MiB request with RESOURCE_EXHAUSTED', async t => {
  const { port } = await countingServer(t);
  const stream = connectClient(t, port)();
  const failure = new Promise<ServiceError>(resolve => stream.on('error', resolve));
  stream.write({ envelope: { clusterName: 'x'.repeat(5 * mebibyte) } });
  t.is((await failure).code, status.RESOURCE_EXHAUSTED);
});

test('the gRPC server closes a connection whose client has ended without GOAWAY', async t => {
  t.true(await abandonHttp2((await countingServer(t)).port));
});
