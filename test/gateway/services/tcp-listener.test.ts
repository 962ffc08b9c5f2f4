import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { text } from 'node:stream/consumers';
import test, { type ExecutionContext } from 'ava';
import { parseDeploymentRequest } from '../../../src/api/services/parse-deployment.ts';
import { DeploymentListener } from '../../../src/gateway/services/tcp-listener.ts';
import { isParsableDocument } from '../../../src/orchestrator/compose/read-deployment.ts';
import { CredentialStore } from '../../../src/security/credential-store.ts';
import { until } from '../../fixtures/until.ts';
import { badDocuments } from '../../orchestrator/compose/bad-documents.ts';

/* Tests the TCP listener for Compose files without a cluster. */

const host = '127.0.0.1';
const validFile = 'name: shop\nServiceType: Process\nservices:\n  web: {command: node}\n';
const sender = {
  client: { servers: [{ id: 'n0', host, port: 17_051 }] },
  workloads: undefined,
  deriveName: () => 'nameless',
  by: 'test',
};

async function openListener(t: ExecutionContext, receiveTimeoutMs = 10_000, token?: string) {
  const received: string[] = [];
  const listener = await DeploymentListener.open({
    ...{ host, port: 19_093, receiveTimeoutMs, token, isComplete: isParsableDocument },
    credentials: new CredentialStore({}),
    authorize: async () => t.fail('security is off'),
    handle: async document => {
      received.push(Buffer.from(document).toString());
      try {
        return [`accepted ${parseDeploymentRequest(document, sender).desired.name}`];
      } catch (error) {
        return [`rejected: ${(error as Error).message}`];
      }
    },
  });
  t.teardown(() => listener.close());
  const dial = async (): Promise<Socket> => {
    const socket = connect({ host, port: listener.port, allowHalfOpen: true });
    socket.on('error', () => undefined);
    await once(socket, 'connect');
    return socket;
  };
  const send = async (document: string): Promise<string> => {
    const socket = await dial();
    socket.end(document);
    return text(socket);
  };
  return { listener, dial, send, received };
}

test('the TCP deployment listener treats a Compose file as complete when the client half-closes, sends a "..." line or goes idle', async t => {
  const { dial, send, received } = await openListener(t);
  t.is(await send(validFile), 'accepted shop\n');
  const withMarker = await dial();
  for (const char of `${validFile}...\nmore`) withMarker.write(char);
  t.is(await text(withMarker), 'accepted shop\n');
  const silentSocket = await dial();
  silentSocket.write(validFile.slice(0, 30));
  await new Promise(resolve => setTimeout(resolve, 300));
  silentSocket.write(validFile.slice(30));
  t.is(await text(silentSocket), 'accepted shop\n');
  t.is(received.length, 3);
});

test('the TCP listener rejects invalid, oversized and unterminated Compose files with a reason', async t => {
  const { dial, send } = await openListener(t, 1500);
  // The listener has its own message for an oversized document, which is checked below.
  const documents = badDocuments.filter(([document]) => document.length <= 1024 * 1024);
  for (const [document, problem] of documents.filter((_, index) => index % 6 === 0)) {
    const response = await send(document);
    t.regex(response, /^rejected: [^\n]*\n$/, document.slice(0, 300));
    t.regex(response, problem, document.slice(0, 300));
  }
  t.regex(await send(`a: "${'x'.repeat(2 * 1024 * 1024)}"`), /^rejected: .* longer than 1 MiB\n$/);
  const openSocket = await dial();
  openSocket.write('services: {web:');
  t.regex(await text(openSocket), /^rejected: timed out after 1.5 s/);
});

test('a TCP listener that requires a token rejects Compose files that do not start with the token', async t => {
  const { send, dial, received } = await openListener(t, 3000, 'a-word-for-friends');
  t.is(await send(`token a-word-for-friends\r\n${validFile}`), 'accepted shop\n');
  const silentSocket = await dial();
  silentSocket.write(`token a-word-for-friends\n${validFile}`);
  t.is(await text(silentSocket), 'accepted shop\n');
  for (const other of ['', 'token another-word\n', 'token a-word-for-friends']) {
    t.regex(await send(`${other}${validFile}`), /^rejected: the first line must be/);
  }
  t.is(received.length, 2);
});

test('the TCP deployment listener still accepts Compose files after other clients reset their connection, stay idle or stop reading', async t => {
  const { listener, dial, send } = await openListener(t);
  const disconnected = await dial();
  disconnected.write('services:');
  disconnected.resetAndDestroy();
  const stalled = await dial();
  stalled.pause();
  stalled.write(`${validFile}...\n`);
  const idleSockets = await Promise.all(Array.from({ length: 99 }, dial));
  t.regex(await send(validFile), /^(accepted shop|rejected: too many connections; try again)\n$/);
  for (const socket of idleSockets) socket.destroy();
  await once(stalled.resume(), 'end');
  await until(
    'a new connection is accepted',
    async () => (await send(validFile)) === 'accepted shop\n',
  );
  const { listener: second } = await openListener(t);
  t.not(second.port, listener.port, 'a second listener picks another port');
});
