import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { text } from 'node:stream/consumers';
import test, { type ExecutionContext } from 'ava';
import { writtenDeployment } from '../../../src/gateway/services/parse-deployment.ts';
import { DeploymentDoor } from '../../../src/gateway/services/tcp-listener.ts';
import { isWholeDocument } from '../../../src/orchestrator/compose/read-deployment.ts';
import { until } from '../../fixtures/until.ts';
import { badDocuments } from '../../orchestrator/compose/bad-documents.ts';

/* Tests the TCP listener for Compose files without a cluster. */

const host = '127.0.0.1';
const good = 'name: shop\nServiceType: Process\nservices:\n  web: {command: node}\n';
const sender = {
  client: { servers: [] },
  workloads: undefined,
  nameOf: () => 'nameless',
  by: 'test',
};

async function openDoor(t: ExecutionContext, arrivesWithinMs = 10_000, token?: string) {
  const received: string[] = [];
  const door = await DeploymentDoor.open({
    ...{ host, port: 19_093, arrivesWithinMs, token, isWhole: isWholeDocument },
    answer: async document => {
      received.push(Buffer.from(document).toString());
      try {
        return [`accepted ${writtenDeployment(document, sender).wanted.name}`];
      } catch (error) {
        return [`rejected: ${(error as Error).message}`];
      }
    },
  });
  t.teardown(() => door.close());
  const dial = async (): Promise<Socket> => {
    const socket = connect({ host, port: door.port, allowHalfOpen: true });
    socket.on('error', () => undefined);
    await once(socket, 'connect');
    return socket;
  };
  const send = async (document: string): Promise<string> => {
    const socket = await dial();
    socket.end(document);
    return text(socket);
  };
  return { door, dial, send, received };
}

test('a document ends at a half-close, a "..." line or an idle timeout', async t => {
  const { dial, send, received } = await openDoor(t);
  t.is(await send(good), 'accepted shop\n');
  const lined = await dial();
  for (const piece of `${good}...\nmore`) lined.write(piece);
  t.is(await text(lined), 'accepted shop\n');
  const silent = await dial();
  silent.write(good.slice(0, 30));
  await new Promise(resolve => setTimeout(resolve, 300));
  silent.write(good.slice(30));
  t.is(await text(silent), 'accepted shop\n');
  t.is(received.length, 3);
});

test('invalid, oversized and unterminated documents are rejected with a reason', async t => {
  const { dial, send } = await openDoor(t, 1500);
  for (const [document, problem] of badDocuments.filter((_, place) => place % 6 === 0)) {
    const answer = await send(document);
    t.regex(answer, /^rejected: [^\n]*\n$/, document.slice(0, 300));
    t.regex(answer, problem, document.slice(0, 300));
  }
  t.regex(await send(`a: "${'x'.repeat(2 * 1024 * 1024)}"`), /^rejected: .* longer than 1 MiB\n$/);
  const open = await dial();
  open.write('services: {web:');
  t.regex(await text(open), /^rejected: timed out after 1.5 s/);
});

test('a listener with a token rejects documents that do not start with it', async t => {
  const { send, dial, received } = await openDoor(t, 3000, 'a-word-for-friends');
  t.is(await send(`token a-word-for-friends\r\n${good}`), 'accepted shop\n');
  const silent = await dial();
  silent.write(`token a-word-for-friends\n${good}`);
  t.is(await text(silent), 'accepted shop\n');
  for (const other of ['', 'token another-word\n', 'token a-word-for-friends']) {
    t.regex(await send(`${other}${good}`), /^rejected: the first line must be/);
  }
  t.is(received.length, 2);
});

test('clients that disconnect or never read do not block other clients', async t => {
  const { door, dial, send } = await openDoor(t);
  const gone = await dial();
  gone.write('services:');
  gone.resetAndDestroy();
  const deaf = await dial();
  deaf.pause();
  deaf.write(`${good}...\n`);
  const idle = await Promise.all(Array.from({ length: 99 }, dial));
  t.regex(await send(good), /^(accepted shop|rejected: too many connections; try again)\n$/);
  for (const socket of idle) socket.destroy();
  await once(deaf.resume(), 'end');
  await until('a new connection is accepted', async () => (await send(good)) === 'accepted shop\n');
  const { door: second } = await openDoor(t);
  t.not(second.port, door.port, 'a second listener picks another port');
});
