import { spawn, spawnSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { freePorts } from '../fixtures/free-ports.ts';
import type { Owner } from '../fixtures/owner.ts';
import { until } from '../fixtures/until.ts';
import { cpuOfProcesses, fetched, folderOf, killWith, type Peer, payload } from './job-peers.ts';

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
export async function startNats(owner: Owner): Promise<Peer | undefined> {
  const version = /v(\d+)\.(\d+)[\d.]*/.exec(
    spawnSync('nats-server', ['--version']).stdout?.toString() ?? '',
  );
  if (version === null) return undefined;
  // NATS before 2.10 cannot fsync every write, so its durability is weaker than ours.
  const syncsAlways = Number(version[1]) > 2 || Number(version[2]) >= 10;
  const folder = folderOf(owner);
  const { connect } = fetched<Nats>('nats', 2, folder);
  const ports = await freePorts(2 * serverCount);
  const servers = startServers(folder, ports, syncsAlways);
  for (const server of servers) killWith(owner, server);
  const connection = await until('NATS', () => connect({ port: ports[0] }).catch(() => undefined));
  owner.teardown(() => connection.close());
  const manager = await connection.jetstreamManager({ checkAPI: false });
  const settings = { name: stream, subjects: [stream], retention: 'workqueue' };
  const isMade = (making: Promise<unknown>) => making.then(() => true).catch(() => false);
  await until('NATS to elect a leader', () =>
    isMade(manager.streams.add({ ...settings, num_replicas: serverCount })),
  );
  const jetstream = connection.jetstream();
  const work = async (slots: number, begun: () => void): Promise<Messages> => {
    const consumer = { durable_name: workers, ack_policy: 'explicit' };
    await manager.consumers.add(stream, consumer);
    const found = await jetstream.consumers.get(stream, workers);
    const messages = await found.consume({ max_messages: slots });
    void (async () => {
      for await (const message of messages) {
        begun();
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
    work: (slots, begun) => {
      const working = work(slots, begun);
      return async () => void (await (await working).close());
    },
    cpuUs: () => cpuOfProcesses(servers),
  };
}

function startServers(folder: string, ports: readonly number[], syncsAlways: boolean) {
  const places = Array.from({ length: serverCount }, (_, place) => place);
  const routes = places.map(place => `nats://127.0.0.1:${ports[serverCount + place]}`);
  return places.map(place => {
    const file = join(folder, `n${place}.json`);
    const configuration = {
      ...{ server_name: `n${place}`, host: '127.0.0.1', port: ports[place] },
      jetstream: {
        store_dir: join(folder, `n${place}`),
        ...(syncsAlways && { sync_interval: 'always' }),
      },
      cluster: { name: 'bench', host: '127.0.0.1', port: ports[serverCount + place], routes },
    };
    writeFileSync(file, JSON.stringify(configuration));
    return spawn('nats-server', ['--config', file], { stdio: 'ignore' });
  });
}
