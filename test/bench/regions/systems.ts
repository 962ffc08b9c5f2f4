import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { etcdFlags } from '../../fixtures/etcd.ts';
import { until } from '../../fixtures/until.ts';
import { clientPort, peerPort, RegionalCluster } from '../../regions/cluster.ts';
import { callJson, createSender } from '../../regions/http.ts';
import { Network, type RoundTrips, type Scope } from '../../regions/network.ts';
import { loadJetStream } from '../comparison/jetstream.ts';

/** The first server leads, and the last is alone in the farthest site. */
const sites = 'aabbc';

/** A client that stands beside one server, and uses only that one. */
export type SiteClient = {
  append(stream: string, events: readonly object[]): Promise<unknown>;
  /** Reads the first `count` events of a stream, as fresh as the system's default. Returns their number. */
  read(stream: string, count: number): Promise<number>;
  readStaleKey(): Promise<unknown>;
};
export type System = {
  readonly network: Network;
  readonly near: SiteClient;
  readonly far: SiteClient;
};
export type StartSystem = (scope: Scope, roundTrips: RoundTrips) => Promise<System>;

const retry = <Result>(description: string, run: () => Promise<Result | false>) =>
  until(description, () => run().catch(() => false as const), 90_000);

export const startGossipRaft =
  (main: string): StartSystem =>
  async (scope, roundTrips) => {
    const cluster = await RegionalCluster.start(scope, { sites, roundTrips, main });
    await cluster.get(0).send('PUT', '/v1/kv/key', 'value');
    const [near, far] = [0, -1].map((index): SiteClient => {
      const { send } = cluster.get(index);
      return {
        append: (stream, events) => callJson(send, 'POST', `/put_all?stream=${stream}`, events),
        read: async (stream, count) =>
          (
            await callJson<{ entries: [] }>(
              send,
              'GET',
              `/v1/entries?stream=${stream}&limit=${count}`,
            )
          ).entries.length,
        async readStaleKey() {
          const { status } = await send('GET', '/v1/kv/key?consistency=local');
          if (status !== 200) throw new Error(`a read of a key returned ${status}`);
        },
      };
    }) as [SiteClient, SiteClient];
    return { network: cluster.network, near, far };
  };

const toBase64 = (text: string): string => Buffer.from(text).toString('base64');

/** Stores each event under a key of its own, through etcd's HTTP gateway. */
export const startEtcd: StartSystem = async (scope, roundTrips) => {
  const network = await Network.create(scope, roundTrips);
  const hosts = [...sites].map(site => network.addHost(site));
  const urls = hosts.map(({ address }) => ({
    clientUrl: `http://${address}:${clientPort}`,
    peerUrl: `http://${address}:${peerPort}`,
  }));
  for (const [index, host] of hosts.entries())
    host.run(['etcd', ...etcdFlags(index, urls, host.id), '--max-txn-ops', '5000']);
  const callers = urls.map(({ clientUrl }) => {
    const send = createSender(clientUrl);
    return <Body>(path: string, body: object) => callJson<Body>(send, 'POST', `/v3/${path}`, body);
  });
  const [first, last] = [callers[0], callers.at(-1)] as [(typeof callers)[0], (typeof callers)[0]];
  await retry('etcd', () => first('kv/put', { key: toBase64('key'), value: toBase64('value') }));
  await retry('the first member to lead', async () => {
    type Status = { header: { member_id: string }; leader: string };
    const { header, leader } = await first<Status>('maintenance/status', {});
    if (leader === header.member_id) return true;
    const transfer = { targetID: header.member_id };
    await Promise.allSettled(
      callers.map(call => call('maintenance/transfer-leadership', transfer)),
    );
    return false;
  });
  let keyCount = 0;
  const toPut = (stream: string, event: object) => ({
    requestPut: {
      key: toBase64(`${stream}/${++keyCount}`),
      value: toBase64(JSON.stringify(event)),
    },
  });
  const connect = (call: typeof first): SiteClient => ({
    append: (stream, events) =>
      call('kv/txn', { success: events.map(event => toPut(stream, event)) }),
    async read(stream, limit) {
      const range = { key: toBase64(`${stream}/`), range_end: toBase64(`${stream}0`), limit };
      return (await call<{ kvs: [] }>('kv/range', range)).kvs.length;
    },
    readStaleKey: () => call('kv/range', { key: toBase64('key'), serializable: true }),
  });
  return { network, near: connect(first), far: connect(last) };
};

/** One stream with five replicas. Its routes are compressed, and any replica serves direct reads. */
export const startNats: StartSystem = async (scope, roundTrips) => {
  const network = await Network.create(scope, roundTrips);
  const hosts = [...sites].map(site => network.addHost(site));
  const routes = hosts.map(({ address }) => `nats://${address}:${peerPort}`);
  for (const { id, address: host, run } of hosts) {
    const configuration = {
      ...{ server_name: id, host, port: clientPort },
      jetstream: { store_dir: id, sync_interval: 'always' },
      cluster: { name: 'bench', host, port: peerPort, routes, compression: 's2_fast' },
    };
    writeFileSync(join(network.folder, `${id}.json`), JSON.stringify(configuration));
    run(['nats-server', '--config', `${id}.json`]);
  }
  const near = await connectNats(scope, hosts[0]?.address);
  const stream = { name: 'S', subjects: ['e.*'], num_replicas: hosts.length, allow_direct: true };
  await retry('a stream', () => near.callApi('STREAM.CREATE.S', stream));
  await retry('the first server to lead', async () => {
    if ((await near.callApi('STREAM.INFO.S', {})).cluster?.leader === 'n0') return true;
    await near.callApi('STREAM.LEADER.STEPDOWN.S', { placement: { preferred: 'n0' } });
    return false;
  });
  await retry('a write', () => near.append('key', [{}]));
  return { network, near, far: await connectNats(scope, hosts.at(-1)?.address) };
};

type DirectApi = {
  getMessage(stream: string, query: object): Promise<unknown>;
  getBatch(stream: string, query: object): Promise<AsyncIterable<unknown>>;
};

async function connectNats(scope: Scope, address: string | undefined) {
  const { connect, jetstream, jetstreamManager } = loadJetStream();
  const options = { servers: `${address}:${clientPort}`, ignoreClusterUpdates: true };
  const connection = await retry('NATS', () => connect(options));
  scope.teardown(() => connection.close());
  const manager = await retry('JetStream', () => jetstreamManager(connection));
  const [client, { direct }] = [jetstream(connection), manager as unknown as { direct: DirectApi }];
  return {
    async callApi(subject: string, body: object) {
      const reply = await connection.request(`$JS.API.${subject}`, JSON.stringify(body), {
        timeout: 4000,
      });
      const result = reply.json() as { error?: object; cluster?: { leader?: string } };
      if (result.error !== undefined) throw new Error(JSON.stringify(result.error));
      return result;
    },
    append: (stream: string, events: readonly object[]) =>
      Promise.all(events.map(event => client.publish(`e.${stream}`, JSON.stringify(event)))),
    async read(stream: string, batch: number) {
      let count = 0;
      for await (const _ of await direct.getBatch('S', {
        seq: 1,
        next_by_subj: `e.${stream}`,
        batch,
      }))
        count += 1;
      return count;
    },
    readStaleKey: () => direct.getMessage('S', { last_by_subj: 'e.key' }),
  };
}
