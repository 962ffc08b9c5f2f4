import dns from 'node:dns';
import { once } from 'node:events';
import { createServer, type Socket } from 'node:net';
import { promisify } from 'node:util';
import { Server, ServerCredentials } from '@grpc/grpc-js';
import test from 'ava';
import { ServerConnection } from '../../../src/client/connection/server-connection.ts';
import { ClientToServer } from '../../../src/transport/grpc/proto-definitions.ts';
import { freePorts } from '../../fixtures/free-ports.ts';
import { identityWithoutId } from '../../fixtures/test-cluster.ts';
import { until } from '../../fixtures/until.ts';

test('a client reaches the new address of a DNS name although its connection to the old address hangs', async t => {
  const [port = 0] = await freePorts(1);
  const sockets: Socket[] = [];
  const silentServer = createServer(socket => sockets.push(socket)).listen(port, '127.0.0.1');
  await once(silentServer, 'listening');
  const server = new Server();
  server.addService(ClientToServer.service, {
    DescribeServer: (_: unknown, reply: (error: null, body: object) => void) =>
      reply(null, { description: { server: 'n0' } }),
  } as never);
  await promisify(server.bindAsync.bind(server))(
    `127.0.0.2:${port}`,
    ServerCredentials.createInsecure(),
  );
  const lookup = (_name: string, _options: object, done: (error: null, found: object[]) => void) =>
    done(null, [{ address: sockets.length === 0 ? '127.0.0.1' : '127.0.0.2', family: 4 }]);
  Object.assign(dns, { lookup });
  const connection = new ServerConnection(
    { id: 'n0', host: 'n0.test', port },
    () => identityWithoutId,
  );
  t.teardown(() => {
    connection.close();
    server.forceShutdown();
    silentServer.close();
    for (const socket of sockets) socket.destroy();
  });
  const reply = await until('a reply', () => connection.describe(500, {}).catch(() => undefined));
  t.is(reply.description?.server, 'n0');
  t.true(sockets.length > 0);
});
