import { once } from 'node:events';
import { promisify } from 'node:util';
import { Server, ServerCredentials, type ServerWritableStream } from '@grpc/grpc-js';
import test from 'ava';
import { ServerConnection } from '../../../src/client/connection/server-connection.ts';
import { ClientToServer } from '../../../src/transport/grpc/proto-definitions.ts';
import { until } from '../../fixtures/until.ts';

/** A watch has its own interceptors. Every other call has those of its channel. */
const streams = {
  watch: (connection: ServerConnection) => connection.watch('keys', Buffer.alloc(0)),
  backup: (connection: ServerConnection) => connection.backup(undefined, undefined),
};

for (const [method, openStream] of Object.entries(streams)) {
  test(`a ${method} that is cancelled as soon as it is opened ends at the server`, async t => {
    const server = new Server();
    t.teardown(() => server.forceShutdown());
    const calls: ServerWritableStream<object, object>[] = [];
    const serve = (call: (typeof calls)[number]) => calls.push(call) && call.write({});
    server.addService(ClientToServer.service, { [method]: serve });
    const bind = promisify(server.bindAsync.bind(server));
    const port = await bind('127.0.0.1:0', ServerCredentials.createInsecure());
    const address = { id: 'n0', host: '127.0.0.1', port };
    const connection = new ServerConnection(address, () => ({ clusterName: 'test' }) as never);
    t.teardown(() => connection.close());
    const open = () => openStream(connection).on('error', () => undefined);
    await once(open(), 'data');
    open().cancel();
    await once(open(), 'data');
    const countOpen = (): number => calls.filter(({ cancelled }) => !cancelled).length;
    await t.notThrowsAsync(until('the cancellation', () => countOpen() === 2));
  });
}
