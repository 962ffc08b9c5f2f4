import { spawn, spawnSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { freePorts } from '../fixtures/free-ports.ts';
import { installLibrary } from '../fixtures/install-library.ts';
import type { TeardownScope } from '../fixtures/teardown-scope.ts';
import { until } from '../fixtures/until.ts';
import {
  createTempDirectory,
  killOnTeardown,
  payload,
  type QueueTarget,
  readCpuTimeUs,
} from './queue-targets.ts';

/* A NATS JetStream work queue with three replicas and file storage. */

/** The part of the NATS client API that the benchmark uses. */
type Nats = { connect(options: object): Promise<Connection> };
type Connection = {
  jetstreamManager(options: object): Promise<{
    readonly streams: { add(stream: object): Promise<unknown> };
    readonly consumers: { add(stream: string, consumer: object): Promise<unknown> };
  }>;
  jetstream(): {
    publish(subject: string, data: Uint8Array): Promise<unknown>;
    readonly consumers: {
      get(stream: string, name: string): Promise<{ consume(options: object): Promise<Messages> }>;
    };
  };
  close(): Promise<void>;
};
type Messages = AsyncIterable<{ ack(): void }> & { close(): Promise<unknown> };

const serverCount = 3;
const [stream, workers] = ['bench', 'workers'];
const data = Buffer.from(payload);

const readVersion = () =>
  /v(\d+)\.(\d+)[\d.]*/.exec(spawnSync('nats-server', ['--version']).stdout?.toString() ?? '');

export function isNatsAtLeast(major: number, minor: number): boolean {
  const [, ownMajor = 0, ownMinor = 0] = readVersion()?.map(Number) ?? [];
  return ownMajor > major || (ownMajor === major && ownMinor >= minor);
}

/** Starts a NATS cluster. Returns undefined if `nats-server` is not installed. */
export async function startNats(scope: TeardownScope): Promise<QueueTarget | undefined> {
  const version = readVersion();
  if (version === null) return undefined;
  // NATS before 2.10 cannot fsync every write, so its durability is weaker than ours.
  const syncsAlways = isNatsAtLeast(2, 10);
  const { connect } = installLibrary<Nats>('nats', 2);
  const { servers, ports } = await startNatsServers(scope, syncsAlways);
  const connection = await until('NATS', () => connect({ port: ports[0] }).catch(() => undefined));
  scope.teardown(() => connection.close());
  const manager = await connection.jetstreamManager({ checkAPI: false });
  const settings = { name: stream, subjects: [stream], retention: 'workqueue' };
  const succeeds = (promise: Promise<unknown>) => promise.then(() => true).catch(() => false);
  await until('NATS to elect a leader', () =>
    succeeds(manager.streams.add({ ...settings, num_replicas: serverCount })),
  );
  const jetstream = connection.jetstream();
  const work = async (maxMessages: number, onStart: () => void): Promise<Messages> => {
    const consumer = { durable_name: workers, ack_policy: 'explicit' };
    await manager.consumers.add(stream, consumer);
    const handle = await jetstream.consumers.get(stream, workers);
    const messages = await handle.consume({ max_messages: maxMessages });
    void (async () => {
      for await (const message of messages) {
        onStart();
        message.ack();
      }
    })();
    return messages;
  };
  return {
    name: `NATS ${version[0]} JetStream, 3 replicas, synced ${syncsAlways ? 'always' : 'every two minutes'}`,
    add: async count => {
      await Promise.all(Array.from({ length: count }, () => jetstream.publish(stream, data)));
    },
    work: async ({ concurrency, prefetch }, onStart) => {
      const messages = await work(concurrency + prefetch, onStart);
      return async () => void (await messages.close());
    },
    cpuUs: () => readCpuTimeUs(servers),
  };
}

/** The server `nN` serves clients on `ports[N]`. */
export async function startNatsServers(scope: TeardownScope, syncsAlways: boolean) {
  const folder = createTempDirectory(scope);
  const ports = await freePorts(2 * serverCount);
  const indexes = Array.from({ length: serverCount }, (_, index) => index);
  const routes = indexes.map(index => `nats://127.0.0.1:${ports[serverCount + index]}`);
  const servers = indexes.map(index => {
    const file = join(folder, `n${index}.json`);
    const configuration = {
      ...{ server_name: `n${index}`, host: '127.0.0.1', port: ports[index] },
      jetstream: {
        store_dir: join(folder, `n${index}`),
        ...(syncsAlways && { sync_interval: 'always' }),
      },
      cluster: { name: 'bench', host: '127.0.0.1', port: ports[serverCount + index], routes },
    };
    writeFileSync(file, JSON.stringify(configuration));
    return spawn('nats-server', ['--config', file], { stdio: 'ignore' });
  });
  for (const server of servers) killOnTeardown(scope, server);
  return { servers, ports };
}
