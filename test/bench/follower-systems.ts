import type { ChildProcess } from 'node:child_process';
import { createClient } from '../../src/sdk/client.ts';
import { Queue, Worker } from '../../src/sdk/jobs/index.ts';
import { installLibrary } from '../fixtures/install-library.ts';
import type { TeardownScope } from '../fixtures/teardown-scope.ts';
import { until } from '../fixtures/until.ts';
import { startRedisServer } from './bullmq-systems.ts';
import { loadJetStream } from './comparison/jetstream.ts';
import { startNatsServers } from './nats-target.ts';
import { startServers } from './stores.ts';

/* The systems of `npm run bench -- followers`. All of them sync every write. */

export type Token = { readonly text: string; readonly atMs?: number };

export type FollowedSystem = {
  readonly servers: readonly ChildProcess[];
  /** A name has two parts, such as `chat/17`. Followers may read only those under `chat/`. */
  append(stream: string, token: Token): Promise<unknown>;
  /** Yields a stream from its start. */
  follow(stream: string): AsyncIterable<Token>;
  /** Fences the later appends to each stream with a job of its own, if the system can. */
  fence?(streams: readonly string[]): Promise<void>;
};

/** Three servers with TLS, and a token whose reads are limited to a prefix. */
async function startJournal(scope: TeardownScope): Promise<FollowedSystem> {
  const grants = ['journal:read:chat/', 'journal:write', 'queues:submit', 'queues:work'];
  const { cluster, endpoints, access } = await startServers(scope, undefined, { grants });
  const options = { token: access?.token, ca: access?.ca };
  const client = createClient({ endpoints, ...options, timeoutMs: 60_000 });
  scope.teardown(() => client.close());
  const fences = new Map<string, { readonly job: string; readonly token: number }>();
  return {
    servers: cluster.ids.map(id => cluster.process(id)),
    append(stream, token) {
      const fence = fences.get(stream);
      return client.log.append([token], { stream, ...(fence && { fence }) });
    },
    async *follow(stream) {
      for await (const { data } of client.log.tail<Token>({ stream, after: 0 })) yield data;
    },
    async fence(streams) {
      const ended = Promise.withResolvers<void>();
      const queue = new Queue<string>(client, 'replies');
      const worker = new Worker<string>(
        client,
        'replies',
        ({ data }, { fence }) => {
          fences.set(data, fence);
          return ended.promise;
        },
        { concurrency: streams.length },
      );
      scope.teardown(async () => {
        ended.resolve();
        await Promise.all([worker.close(), queue.close()]);
      });
      await Promise.all(streams.map(stream => queue.add('reply', stream)));
      await until('the jobs to start', () => fences.size === streams.length);
    },
  };
}

/** Three servers, and an ordered consumer for each follower. */
async function startNats(scope: TeardownScope): Promise<FollowedSystem> {
  const { connect, jetstream, jetstreamManager } = loadJetStream();
  const { servers, ports } = await startNatsServers(scope, true);
  const link = await until('NATS', () =>
    connect({ servers: `127.0.0.1:${ports[0]}` }).catch(() => undefined),
  );
  scope.teardown(() => link.close());
  const settings = { name: 'S', subjects: ['chat.*', 'other.*'], max_consumers: 100_000 };
  const add = async () =>
    (await jetstreamManager(link)).streams.add({ ...settings, num_replicas: servers.length });
  await until('NATS to elect a leader', () => add().catch(() => undefined));
  const client = jetstream(link, { timeout: 60_000 });
  const toSubject = (stream: string): string => stream.replace('/', '.');
  return {
    servers,
    append: (stream, token) => client.publish(toSubject(stream), JSON.stringify(token)),
    async *follow(stream) {
      const consumer = await client.consumers.get('S', { filter_subjects: toSubject(stream) });
      for await (const message of await consumer.consume({})) yield message.json() as Token;
    },
  };
}

type RedisLink = {
  xadd(...words: string[]): Promise<unknown>;
  xread(...words: string[]): Promise<[[string, [string, [string, string]][]]]>;
  disconnect(): void;
};

/** One server, and a connection with a blocking XREAD for each follower. */
async function startRedis(scope: TeardownScope): Promise<FollowedSystem> {
  const { Redis } = installLibrary<{ Redis: new (options: object) => RedisLink }>('ioredis', 5);
  const { server, port } = await startRedisServer(scope, ['--maxclients', '15000']);
  const open = (): RedisLink => {
    const link = new Redis({ host: '127.0.0.1', port, enableAutoPipelining: true });
    scope.teardown(() => link.disconnect());
    return link;
  };
  const writer = open();
  return {
    servers: [server],
    append: (stream, token) => writer.xadd(stream, '*', 'json', JSON.stringify(token)),
    async *follow(stream) {
      const link = open();
      for (let last = '0'; ;) {
        const [[, entries]] = await link.xread('BLOCK', '0', 'STREAMS', stream, last);
        for (const [position, [, text]] of entries) {
          last = position;
          yield JSON.parse(text);
        }
      }
    },
  };
}

export const followedSystems: Readonly<
  Record<string, (scope: TeardownScope) => Promise<FollowedSystem>>
> = { ours: startJournal, nats: startNats, redis: startRedis };
