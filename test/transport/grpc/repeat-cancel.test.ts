import { once } from 'node:events';
import { promisify } from 'node:util';
import { Client, Server, ServerCredentials, type ServerWritableStream } from '@grpc/grpc-js';
import test from 'ava';
import { prepareChannel } from '../../../src/transport/grpc/dialer.ts';
import { until } from '../../fixtures/until.ts';

const same = (bytes: Buffer): Buffer => bytes;

test('a stream that is cancelled as soon as it is opened ends at the server', async t => {
  const server = new Server();
  t.teardown(() => server.forceShutdown());
  const calls: ServerWritableStream<Buffer, Buffer>[] = [];
  const serve = (call: (typeof calls)[number]) => calls.push(call) && call.write(call.request);
  server.register('/Test/Watch', serve, same, same, 'serverStream');
  const bind = promisify(server.bindAsync.bind(server));
  const port = await bind('127.0.0.1:0', ServerCredentials.createInsecure());
  const client = new Client(`127.0.0.1:${port}`, ...prepareChannel('n0', undefined));
  t.teardown(() => client.close());
  const open = (name: string) =>
    client
      .makeServerStreamRequest('/Test/Watch', same, same, Buffer.from(name))
      .on('error', () => undefined);
  await once(open('first'), 'data');
  open('cancelled').cancel();
  await once(open('last'), 'data');
  const listOpen = () => calls.flatMap(call => (call.cancelled ? [] : String(call.request)));
  await until('the cancellation', () => listOpen().length === 2);
  t.deepEqual(listOpen(), ['first', 'last']);
});
