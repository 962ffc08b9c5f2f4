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

/** Starts a NATS cluster. Returns undefined if `nats-server` is not installed. */
export async function startNats(scope: TeardownScope): Promise<QueueTarget | undefined> {
  const version = /v(\d+)\.(\d+)[\d.]*/.exec(
    spawnSync('nats-server', ['--version']).stdout?.toString() ?? '',
  );
  if (version === null) return undefined;
  // NATS before 2.10 cannot fsync every write, so its durability is weaker than ours.
  const syncsAlways = Number(version[1]) > 2 || Number(version[2]) >= 10;
  const folder = createTempDirectory(scope);
  const { connect } = installLibrary<Nats>('nats', 2);
  const ports = await freePorts(2 * serverCount);
  const servers = startServers(folder, ports, syncsAlways);
  for (const server of servers) killOnTeardown(scope, server);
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

function startServers(folder: string, ports: readonly number[], syncsAlways: boolean) {
  const indexes = Array.from({ length: serverCount }, (_, index) => index);
  const routes = indexes.map(index => `nats://127.0.0.1:${ports[serverCount + index]}`);
  return indexes.map(index => {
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
}
