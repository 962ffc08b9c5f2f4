import { randomUUID } from 'node:crypto';
import { installLibrary } from '../../fixtures/install-library.ts';
import type { TeardownScope } from '../../fixtures/teardown-scope.ts';
import { until } from '../../fixtures/until.ts';
import { startNatsServers } from '../nats-target.ts';
import { readCpuTimeUs } from '../queue-targets.ts';
import { requestTimeoutMs } from '../target.ts';
import type { EventSystem } from './client-systems.ts';

/* NATS JetStream with three replicas that sync every write. The types cover what is used here. */

type Message = { readonly seq: number; json(): unknown };
type Connection = {
  publish(subject: string, data: string, options: object): void;
  request(subject: string, data: string, options: object): Promise<Message>;
  close(): Promise<void>;
};
type Transport = {
  connect(options: object): Promise<Connection>;
  headers(): { set(name: string, value: string): void };
};
type Consumer = { consume(options: object): Promise<AsyncIterable<Message>> };
type JetStream = {
  jetstream(
    connection: Connection,
    options?: object,
  ): {
    publish(subject: string, data: string): Promise<{ readonly seq: number }>;
    readonly consumers: { get(stream: string, options: object): Promise<Consumer> };
  };
  jetstreamManager(connection: Connection): Promise<{
    readonly streams: {
      add(stream: object): Promise<{ readonly cluster: { readonly leader: string } }>;
      getMessage(stream: string, query: object): Promise<Message>;
    };
  }>;
};

export const loadJetStream = (): Transport & JetStream => ({
  ...installLibrary<Transport>('@nats-io/transport-node', 3),
  ...installLibrary<JetStream>('@nats-io/jetstream', 3),
});

export async function startJetStream(scope: TeardownScope): Promise<EventSystem> {
  const { connect, headers, jetstream, jetstreamManager } = loadJetStream();
  const { servers, ports } = await startNatsServers(scope, true);
  const open = async (index: number): Promise<Connection> => {
    const options = { servers: `127.0.0.1:${ports[index]}` };
    const connection = await until('NATS', () => connect(options).catch(() => undefined));
    scope.teardown(() => connection.close());
    return connection;
  };
  const admin = await open(0);
  /** Returns a connection to the new stream's leader. */
  const addStream = async (name: string, settings: object): Promise<Connection> => {
    const stream = { name, subjects: [`${name}.*`], num_replicas: servers.length, ...settings };
    const add = async () => (await jetstreamManager(admin)).streams.add(stream);
    const { cluster } = await until('NATS to elect a leader', () => add().catch(() => undefined));
    return open(Number(cluster.leader.slice(1)));
  };
  const link = await addStream('events', { allow_atomic: true });
  const jobs = jetstream(await addStream('jobs', { retention: 'workqueue' }));
  const [client, { streams }] = [jetstream(link), await jetstreamManager(link)];
  return {
    name: 'NATS',
    cpuUs: () => readCpuTimeUs(servers),
    append: async (events, stream = 'all') =>
      events.length === 1
        ? (await client.publish(`events.${stream}`, JSON.stringify(events[0]))).seq
        : publishBatch(link, headers, `events.${stream}`, events),
    async replay(first, last) {
      const consumer = await client.consumers.get('events', { opt_start_seq: first });
      let count = 0;
      for await (const message of await consumer.consume({ max_messages: 5000 })) {
        count += 1;
        if (message.json() && message.seq === last) break;
      }
      return count;
    },
    read: async seq => (await streams.getMessage('events', { seq })).json(),
    addJob: data => jobs.publish('jobs.work', JSON.stringify(data)),
  };
}

/** Sends an atomic batch, of which only the last message is acknowledged. */
async function publishBatch(
  link: Connection,
  createHeaders: Transport['headers'],
  subject: string,
  events: readonly object[],
): Promise<number> {
  const id = randomUUID();
  const describe = (position: number) => {
    const headers = createHeaders();
    headers.set('Nats-Batch-Id', id);
    headers.set('Nats-Batch-Sequence', String(position));
    if (position === events.length) headers.set('Nats-Batch-Commit', '1');
    return { headers, timeout: requestTimeoutMs };
  };
  for (const [index, event] of events.slice(0, -1).entries())
    link.publish(subject, JSON.stringify(event), describe(index + 1));
  const reply = await link.request(subject, JSON.stringify(events.at(-1)), describe(events.length));
  const ack = reply.json() as { readonly seq: number; readonly count?: number };
  if (ack.count !== events.length) throw new Error(`the batch failed: ${JSON.stringify(ack)}`);
  return ack.seq;
}
