import type { UntypedServiceImplementation } from '@grpc/grpc-js';
import type { ExecutionContext } from 'ava';
import { prepareChannel } from '../../../src/transport/grpc/dialer.ts';
import { startGrpcServer } from '../../../src/transport/grpc/grpc-server.ts';
import { ClientToServer, ServerToServer } from '../../../src/transport/grpc/proto-definitions.ts';
import { freePorts } from '../../fixtures/free-ports.ts';
import { TcpProxy } from '../../fixtures/tcp-proxy.ts';

/** Starts our gRPC server behind a proxy. Each client has a connection of its own through it. */
export async function startProxiedServer(
  t: ExecutionContext,
  implementation: UntypedServiceImplementation,
  link: { readonly bytesPerSecond?: number; readonly delayMs?: number } = {},
) {
  const [port = 0] = await freePorts(1);
  const services = [ServerToServer, ClientToServer].map(({ service }) => ({
    definition: service,
    implementation,
  }));
  const server = await startGrpcServer({ host: '127.0.0.1', port }, services);
  const proxy = await TcpProxy.start(port, link.bytesPerSecond, link.delayMs);
  t.teardown(() => Promise.all([server.close(), proxy.close()]).then(() => undefined));
  const address = `127.0.0.1:${proxy.port}`;
  const closeLater = <Client extends { close(): void }>(client: Client): Client => {
    t.teardown(() => client.close());
    return client;
  };
  return {
    proxy,
    connectPeer: () => closeLater(new ServerToServer(address, ...prepareChannel('n0', undefined))),
    connectClient: () =>
      closeLater(new ClientToServer(address, ...prepareChannel('n0', undefined))),
  };
}
