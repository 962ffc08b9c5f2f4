import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import test from 'ava';
import {
  createGatewayListenError,
  describeListenError,
} from '../../../src/common/errors/listen-errors.ts';
import { listenWithRetry } from '../../../src/transport/grpc/listen-retry.ts';

/** Opens an outgoing connection. Returns its local port and a function that closes it. */
async function outgoingConnection(): Promise<{ port: number; end: () => void }> {
  const server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const accepted = once(server, 'connection') as Promise<[Socket]>;
  const client = connect((server.address() as AddressInfo).port, '127.0.0.1');
  await once(client, 'connect');
  const port = client.localPort ?? 0;
  const [peer] = await accepted;
  const end = (): void => {
    // Reset from the remote side, so that the local port skips TIME_WAIT.
    peer.resetAndDestroy();
    server.close();
  };
  client.on('error', () => undefined);
  return { port, end };
}

const listenOn = (port: number) => (): Promise<NodeJS.ErrnoException | undefined> =>
  new Promise(resolve => {
    const server = createServer().once('error', resolve);
    server.listen(port, '127.0.0.1', () => server.close(() => resolve(undefined)));
  });

test('listenWithRetry waits while an outgoing connection occupies the port, and listens once that connection closes', async t => {
  const { port, end } = await outgoingConnection();
  const messages: string[] = [];
  await listenWithRetry({ host: 'localhost', port }, listenOn(port), {
    retryMs: 0,
    waiting: text => {
      messages.push(text);
      end();
    },
  });
  t.deepEqual(messages, [
    `waiting for 127.0.0.1:${port}: an outgoing connection is using the port`,
  ]);
});

test('listenWithRetry times out and suggests a lower port number if an outgoing connection keeps occupying the port', async t => {
  const { port, end } = await outgoingConnection();
  t.teardown(end);
  await t.throwsAsync(
    listenWithRetry({ host: 'localhost', port }, listenOn(port), {
      retryMs: 0,
      outgoingMs: 0,
      waiting: () => undefined,
    }),
    {
      name: 'StartupError',
      message: /an outgoing connection .* is using the port; configure a port below/,
    },
  );
});

test('listenWithRetry fails immediately if another server is listening on the port and retryMs is 0', async t => {
  const blocker = createServer().listen(0, '127.0.0.1');
  await once(blocker, 'listening');
  t.teardown(() => blocker.close());
  const { port } = blocker.address() as AddressInfo;
  await t.throwsAsync(
    listenWithRetry({ host: 'localhost', port }, listenOn(port), { retryMs: 0, waiting: t.log }),
    { message: /the port is in use; stop the other program/ },
  );
});

test('a server, a gateway and an agent explain EACCES as a reserved port above 1023, and as a lack of permission below', async t => {
  const denied = Object.assign(new Error('listen EACCES'), { code: 'EACCES' });
  for (const [port, message] of [
    [1023, /permission is denied; choose a port above 1023/],
    [50_051, /the system has reserved the port.* below 32768/],
  ] as const) {
    const endpoint = { host: 'localhost', port };
    const options = { retryMs: 0, waiting: t.log };
    await t.throwsAsync(
      listenWithRetry(endpoint, async () => denied, options),
      { message },
    );
    t.regex(createGatewayListenError(endpoint, denied).message, message);
    t.regex(describeListenError({ ...denied, port }), message);
  }
});
