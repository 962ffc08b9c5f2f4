import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import test from 'ava';
import { probeTcp } from '../../../src/transport/grpc/tcp-probe.ts';

test('a TCP probe reports a listening port as open and a closed port as refused', async t => {
  const server = createServer(socket => socket.destroy()).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const endpoint = { host: 'localhost', port: (server.address() as AddressInfo).port };
  t.is(await probeTcp(endpoint), 'open');
  server.close();
  await once(server, 'close');
  t.is(await probeTcp(endpoint), 'refused');
});
