import assert from 'node:assert/strict';
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import type { IncomingMessage } from 'node:http';
import type { Socket } from 'node:net';
import { mebibyte } from '../../../src/common/types.ts';
import { Client } from '../../../src/sdk/client/client.ts';
import { createHttpTransport } from '../../../src/sdk/client/transport/http-transport.ts';
import { createGatewayFetch } from '../../../src/sdk/http/gateway-fetch.ts';
import { createSocketOpener } from '../../../src/sdk/http/gateway-socket.ts';
import { GatewayPool } from '../../../src/sdk/session/gateway-pool.ts';
import { Session } from '../../../src/sdk/session/session.ts';
import type { Case } from '../../fixtures/cases.ts';
import { until } from '../../fixtures/until.ts';
import { type SecuredGateway, withEmbeddedGateway } from '../../gateway/auth/secured-gateway.ts';
import { range } from './streams.ts';

type Setup = {
  readonly gateway: SecuredGateway;
  readonly admin: Client;
  /** The gateway's ends of all connections, and of those with a plain event stream. */
  readonly connections: { readonly all: Socket[]; readonly plain: Socket[] };
  /** `socketPath` is appended to the URL of the client's sockets. */
  connect(token: string, socketPath?: string): { client: Client; pool: GatewayPool };
};

function withClients(run: (setup: Setup) => Promise<void>): Promise<void> {
  return withEmbeddedGateway('require', async gateway => {
    const { gatewayPort, security } = gateway.cluster;
    const connections: Setup['connections'] = { all: [], plain: [] };
    const onConnection = (message: unknown): void => {
      const { socket } = message as { socket: Socket };
      if (socket.localPort === gatewayPort) connections.all.push(socket);
    };
    const onRequest = (message: unknown): void => {
      const { socket, url = '' } = (message as { request: IncomingMessage }).request;
      if (socket.localPort === gatewayPort && /\/(tail|watch|events)\b/.test(url))
        connections.plain.push(socket);
    };
    const clients: Client[] = [];
    const connect: Setup['connect'] = (token, socketPath = '') => {
      const access = { token, ca: security.ca };
      const pool = new GatewayPool([`https://127.0.0.1:${gatewayPort}`], access, {
        send: createGatewayFetch(access),
        openSocket: (url, listener) => createSocketOpener(access)(url + socketPath, listener),
      });
      const options = { timeoutMs: 30_000, onRetry: undefined };
      const client = new Client(new Session(createHttpTransport(pool), options));
      clients.push(client);
      return { client, pool };
    };
    subscribe('net.server.socket', onConnection);
    subscribe('http.server.request.start', onRequest);
    try {
      await run({ gateway, connections, connect, admin: connect(security.adminToken).client });
    } finally {
      unsubscribe('net.server.socket', onConnection);
      unsubscribe('http.server.request.start', onRequest);
      await Promise.all(clients.map(client => client.close()));
    }
  });
}

/** Collects a value of each item, and then the code of the error that ends the stream. */
export function follow<Item>(items: AsyncIterable<Item>, pick: (item: Item) => unknown): unknown[] {
  const seen: unknown[] = [];
  const read = async (): Promise<void> => {
    for await (const item of items) seen.push(pick(item));
  };
  read().catch(error => seen.push(error.code));
  return seen;
}

const followStream = ({ log }: Client, stream: string): unknown[] =>
  follow(log.tail({ stream, after: 0 }), ({ data }) => data['text']);

async function expectSeen(followers: readonly unknown[][], expected: readonly unknown[][]) {
  const isComplete = () =>
    followers.every((seen, at) => seen.length >= (expected[at]?.length ?? 0));
  await until('the items', isComplete, 15_000).catch(() => undefined);
  assert.deepEqual(followers, expected);
}

/** Opens a stream, so that later ones use the socket. */
async function openLoneStream({ admin }: Setup, client: Client): Promise<void> {
  await admin.log.append([{ text: 'a' }], { stream: 'lone' });
  await expectSeen([followStream(client, 'lone')], [['a']]);
}

export const streamSocketCases: readonly Case[] = [
  {
    title: 'the tails of a prefix token share a socket, and end with a deletion or the token',
    run: () =>
      withClients(async ({ gateway, admin, connect, connections }) => {
        const user = await gateway.addUserWithGrants('journal:read:chat/');
        const { client } = connect(user.token);
        const names = range(200).map(id => `chat/${id}`);
        const followers = names.map(name => followStream(client, name));
        const appendAll = (mark: string) =>
          Promise.all(names.map(stream => admin.log.append([{ text: stream + mark }], { stream })));
        await appendAll('é');
        await expectSeen(
          followers,
          names.map(name => [`${name}é`]),
        );
        await appendAll('😀');
        const expected = names.map(name => [`${name}é`, `${name}😀`]);
        await expectSeen(followers, expected);
        assert.equal(connections.plain.length, 1);

        await admin.log.trim({ stream: 'chat/150' });
        expected[150]?.push('forgotten');
        await expectSeen(followers, expected);
        await gateway.revoke(user);
        await appendAll('!');
        for (const seen of expected) if (seen.length === 2) seen.push('unauthenticated');
        await expectSeen(followers, expected);
      }),
  },
  {
    title:
      'an unread tail on a socket delays no other, receives a bounded amount, and loses nothing',
    run: () =>
      withClients(async setup => {
        const { admin, connections } = setup;
        await openLoneStream(setup, admin);
        await admin.log.append([{ id: 0 }], { stream: 'unread' });
        const unread = admin.log.tail({ stream: 'unread', after: 0 });
        await unread.next();
        const other = followStream(admin, 'other');
        const countSentBytes = () =>
          connections.all.reduce((sum, end) => sum + end.bytesWritten, 0);
        const sentBefore = countSentBytes();
        const [ids, text] = [range(41).slice(1), '€'.repeat(70_000)];
        for (const id of ids) {
          await admin.log.append([{ id, text }], { stream: 'unread' });
          await admin.log.append([{ text: id }], { stream: 'other' });
        }
        await expectSeen([other], [ids]);
        assert.ok(countSentBytes() - sentBefore < mebibyte, 'the gateway ran ahead of the reader');
        await expectSeen(
          [follow(unread, ({ data }) => data['text'] === text && data['id'])],
          [ids],
        );
        assert.equal(connections.plain.length, 1);
      }),
  },
  {
    title: 'tails and watches resume exactly after their socket is lost, and free the gateway',
    run: () =>
      withClients(async setup => {
        const { gateway, admin, connect, connections } = setup;
        const { client } = connect(gateway.cluster.security.adminToken);
        await openLoneStream(setup, client);
        const watch = client.kv.watch({ key: 'key' });
        await watch.ready;
        const followers = [follow(watch, ({ revision }) => revision), followStream(client, 'a')];
        const revisions: number[] = [];
        for (const id of range(3)) {
          await admin.log.append([{ text: id }], { stream: 'a' });
          revisions.push((await admin.kv.put('key', String(id))).revision);
          await expectSeen(followers, [revisions, range(id + 1)]);
          for (const connection of connections.all) connection.destroy();
        }
        await client.close();
        const countWatches = async (): Promise<string | undefined> => {
          const response = await gateway.cluster.fetch('/metrics');
          return /^gossip_raft_watches (\d+)$/m.exec(await response.text())?.[1];
        };
        const isFree = async (): Promise<boolean> => (await countWatches()) === '0';
        await until('no watch is left', isFree, 15_000).catch(() => undefined);
        assert.equal(await countWatches(), '0');
      }),
  },
  {
    title: 'a stream on a socket passes the checks of its route, and a refusal ends no other',
    run: () =>
      withClients(async setup => {
        const { gateway, admin, connect, connections } = setup;
        const user = await gateway.addUserWithGrants('journal:read', 'locks:read', 'queues:read:a');
        const { client, pool } = connect(user.token);
        await openLoneStream(setup, client);
        const tail = followStream(client, 'a');
        const closing = new AbortController();
        const answers = {
          '/v1/watch?key=a': ['permissionDenied'],
          '/v1/jobs/events?queue=b': ['permissionDenied'],
          '/v1/jobs/events?queue=a': ['start'],
          '/v1/entries/tail?from=x': ['badParameter'],
          '/v1/entries/tail?from=999': ['start', 'future'],
          '/v1/locks/a%2Fb/watch': ['start', 'free'],
          '/v1/cluster': ['notFound'],
        };
        const open = (path: string, lastEventId?: string) =>
          pool.stream(path, closing.signal, { lastEventId });
        try {
          const followers = Object.keys(answers).map(path =>
            follow(open(path), ({ event }) => event),
          );
          await expectSeen(followers, Object.values(answers));
          await expectSeen([follow(open('/v1/entries/tail', '0'), ({ id }) => id)], [['0', '1']]);
        } finally {
          closing.abort();
        }
        await admin.log.append([{ text: 'b' }], { stream: 'a' });
        await expectSeen([tail], [['b']]);
        assert.equal(connections.plain.length, 1);
      }),
  },
  {
    title: 'a tail without an entry notices a deletion before it connects or reconnects',
    run: () =>
      withClients(async ({ gateway, admin, connect }) => {
        const { client, pool } = connect(gateway.cluster.security.adminToken);
        const say = (stream: string, text: string) => admin.log.append([{ text }], { stream });
        // The first connection ends after its start, and the next one waits for the deletion.
        const [isInterrupted, isDeleted] = [
          Promise.withResolvers<void>(),
          Promise.withResolvers<void>(),
        ];
        const open = pool.stream.bind(pool);
        pool.stream = async function* (...call) {
          pool.stream = open;
          for await (const event of open(...call)) {
            yield event;
            break;
          }
          isInterrupted.resolve();
          await isDeleted.promise;
        };
        const interrupted = followStream(client, 'a');
        await isInterrupted.promise;
        await say('b', 'old');
        // These entries make the tail of "b" begin with a page.
        await admin.log.append(range(2000).map(() => ({})));
        const unread = ['a', 'b'].map(stream => client.log.tail({ stream, after: 0 }));
        await Promise.all(unread.map(tail => tail.ready));
        await say('a', 'old');
        for (const stream of ['a', 'b']) {
          await admin.log.trim({ stream });
          await say(stream, 'new');
        }
        isDeleted.resolve();
        await expectSeen(
          [interrupted, ...unread.map(tail => follow(tail, ({ data }) => data['text']))],
          range(3).map(() => ['forgotten']),
        );
      }),
  },
  {
    title: 'a tail with from ends if its stream was deleted between its pages and its connection',
    run: () =>
      withClients(async ({ admin }) => {
        const stream = 'chat';
        await admin.log.append([{ text: 'old' }], { stream });
        // These entries make the tail begin with a page.
        await admin.log.append(range(2000).map(() => ({})));
        const tail = admin.log.tail({ stream, from: 1 });
        assert.deepEqual((await tail.next()).value.data, { text: 'old' });
        await admin.log.trim({ stream });
        await admin.log.append([{ text: 'new' }], { stream });
        await assert.rejects(tail.next(), { code: 'forgotten' });
      }),
  },
  {
    title: 'shared tails get all entries while the server leaves out those of other streams',
    run: () =>
      withClients(async ({ admin }) => {
        const say = (stream: string, text: unknown) => admin.log.append([{ text }], { stream });
        const names = range(70).map(id => `chat/${id}`);
        const followers = names.map(name => followStream(admin, name));
        const expected = names.map((): unknown[] => []);
        const sayToAll = async (text: string): Promise<void> => {
          await Promise.all(names.map(name => say(name, text)));
          for (const texts of expected) texts.push(text);
          await expectSeen(followers, expected);
        };
        await sayToAll('a');
        const unwanted = range(200);
        for (const text of unwanted) await say('quiet', text);
        await sayToAll('b');
        await admin.log.trim({ stream: names.shift() as string });
        await expectSeen(followers.splice(0, 1), [['a', 'b', 'forgotten']]);
        expected.shift();
        names.push('quiet');
        followers.push(followStream(admin, 'quiet'));
        expected.push(unwanted);
        await expectSeen(followers, expected);
        await sayToAll('c');
      }),
  },
  {
    title: 'tails use event streams where the socket is refused',
    run: () =>
      withClients(async ({ gateway, admin, connect, connections }) => {
        const { client } = connect(gateway.cluster.security.adminToken, '/nowhere');
        const followers = range(5).map(() => followStream(client, 'a'));
        await admin.log.append([{ text: 'a' }], { stream: 'a' });
        await expectSeen(
          followers,
          range(5).map(() => ['a']),
        );
        assert.equal(connections.plain.length, 5);
      }),
  },
];
