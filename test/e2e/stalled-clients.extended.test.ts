import { once } from 'node:events';
import { get, type IncomingMessage } from 'node:http';
import { connect as connectHttp2 } from 'node:http2';
import { connect, type Socket } from 'node:net';
import test, { type ExecutionContext } from 'ava';
import { encodeUtf8, endOfPrefix } from '../../src/common/codec/byte-string.ts';
import { mebibyte } from '../../src/common/types.ts';
import { frameMessage } from '../../src/etcd/port/grpc-frames.ts';
import { keyRange } from '../../src/machines/kv/key-range.ts';
import { encodeFilter, encodeQuery } from '../../src/machines/runtime/query.ts';
import { ClientToServer } from '../../src/transport/grpc/proto-definitions.ts';
import { EtcdClient } from '../etcd/etcd-client.ts';
import { freePorts } from '../fixtures/free-ports.ts';
import { TeardownScope } from '../fixtures/teardown-scope.ts';
import { type ClusterBody, TestCluster } from '../fixtures/test-cluster.ts';
import { until } from '../fixtures/until.ts';

/* A server and a standalone gateway, each with the smallest buffer budget of 32 MiB. */

const smallHeap = ['--max-old-space-size=128'];
/** A page of two such values exceeds what the kernel buffers for a client that does not read. */
const largeValue = 'x'.repeat(3 * mebibyte);
const pagePath = '/v1/kv?prefix=large/';
const longDeadline = { 'X-Deadline-Ms': '60000' };
const times = <Item>(count: number, create: (index: number) => Item): Item[] =>
  Array.from({ length: count }, (_, index) => create(index));
const toRange = (prefix: string) => ({
  start: encodeUtf8(prefix),
  end: endOfPrefix(encodeUtf8(prefix)),
});

const scope = new TeardownScope();
let cluster: TestCluster;
let etcdPort = 0;

test.before(async () => {
  cluster = await TestCluster.create(scope, { count: 1, timing: 'default' });
  [etcdPort = 0] = await freePorts(1);
  cluster.extraFlags.set('n0', ['--etcd', String(etcdPort)]);
  cluster.startServer('n0', smallHeap);
  cluster.startGateway(undefined, smallHeap);
  await cluster.waitForHealth('GREEN');
  for (const key of ['a', 'b'])
    await cluster.send('PUT', `/v1/kv/large/${key}`, largeValue, longDeadline);
});
test.after.always(() => scope.end());

/** Sends text to the gateway, and reads nothing. */
function sendAndStall(t: ExecutionContext, requestLine: string, rest = '\r\n'): Socket {
  const socket = connect(cluster.gatewayPort, '127.0.0.1').on('error', () => undefined);
  t.teardown(() => socket.destroy());
  socket
    .pause()
    .write(`${requestLine} HTTP/1.1\r\nHost: localhost\r\nX-Deadline-Ms: 60000\r\n${rest}`);
  return socket;
}

async function openResponse(t: ExecutionContext, path: string): Promise<IncomingMessage> {
  const request = get(`${cluster.url}${path}`, { agent: false, headers: longDeadline });
  t.teardown(() => request.destroy());
  const [response] = await once(request, 'response');
  return response.on('error', () => undefined);
}

/** Opens a connection to the server's own port, and returns a function that starts unread calls. */
function connectStalledGrpc(t: ExecutionContext) {
  const session = connectHttp2(`http://127.0.0.1:${cluster.addressOf('n0').port}`, {
    maxSessionMemory: 1000,
  });
  t.teardown(() => session.destroy());
  session.on('error', () => undefined);
  return (method: 'Query' | 'Watch', body: Buffer, isComplete = true): void => {
    const { path } = ClientToServer.service[method];
    const stream = session.request({
      ':method': 'POST',
      ':path': path,
      'content-type': 'application/grpc',
    });
    stream.on('error', () => undefined).write(body);
    if (isComplete) stream.end();
  };
}

async function frameRequest(method: 'Query' | 'Watch', fields: object): Promise<Buffer> {
  const { body } = await cluster.get<ClusterBody>('/v1/cluster');
  const request = { clusterId: body.cluster_id, clusterName: 'gossip-raft', ...fields };
  return Buffer.concat(
    frameMessage([ClientToServer.service[method].requestSerialize(request as never)]),
  );
}

/** The condition names only the most frequent incident, so each process forgets earlier tests. */
async function restart(id: 'n0' | 'client'): Promise<void> {
  await cluster.kill(id);
  if (id === 'client') cluster.startGateway(undefined, smallHeap);
  else cluster.startServer(id, smallHeap);
  await until('a read succeeds', async () => {
    const response = await cluster
      .send('GET', `${pagePath}&count_only=true`)
      .catch(() => undefined);
    return response?.status === 200;
  });
}

const waitForCutOff = (request: string): Promise<boolean> =>
  until(`a condition about stalled calls of ${request}`, async () => {
    const { body } = await cluster.get<ClusterBody>('/v1/cluster');
    const text = `disconnected stalled calls of ${request} from 127.0.0.1`;
    return body.conditions.some(
      ({ code, cause }) => code === 'buffersFull' && cause.includes(text),
    );
  });

async function readPage(): Promise<number | string> {
  const { body } = await cluster.send('GET', pagePath, undefined, longDeadline);
  return JSON.parse(body).keys?.length ?? body;
}

test.serial(
  'a gateway disconnects clients that do not read, and serves a slow and a new client in full',
  async t => {
    const slowResponse = await openResponse(t, pagePath);
    let slowBytes = 0;
    const readSome = (): void => {
      slowBytes += slowResponse.read(Math.min(32_768, slowResponse.readableLength))?.length ?? 0;
    };
    const slowReader = setInterval(readSome, 100);
    t.teardown(() => clearInterval(slowReader));
    times(12, () => sendAndStall(t, `GET ${pagePath}`));
    await waitForCutOff('GET /v1/kv');
    t.is(await readPage(), 2);
    clearInterval(slowReader);
    for await (const chunk of slowResponse) slowBytes += chunk.length;
    t.is(slowBytes, Number(slowResponse.headers['content-length']));
    await until('the log names the client', () =>
      cluster.output('client').includes('condition buffersFull'),
    );
  },
);

test.serial(
  'a gateway rejects half-sent uploads when another upload needs their memory',
  async t => {
    await restart('client');
    const body = `Content-Length: ${8 * mebibyte}\r\n\r\n${'x'.repeat(7 * mebibyte)}`;
    const sockets = times(8, () => sendAndStall(t, 'PUT /v1/kv/upload', body));
    const [response] = await Promise.any(sockets.map(socket => once(socket.resume(), 'data')));
    t.regex(String(response), /^HTTP\/1.1 408/);
    await waitForCutOff('PUT /v1/kv/{key}');
    t.is((await cluster.send('PUT', '/v1/kv/large/a', largeValue, longDeadline)).status, 200);
  },
);

test.serial(
  'an etcd call that comes alone succeeds although its response exceeds the budget',
  async t => {
    const client = new EtcdClient(etcdPort);
    t.teardown(() => client.close());
    const success = times(7, () => ({ request_range: { key: 'large/', range_end: 'large0' } }));
    const { responses } = await client.call('KV/Txn', { success }, 60_000);
    t.is(responses.length, 7);
    t.true(responses[6].response_range.kvs[1].value === largeValue);
  },
);

test.serial(
  'a server resets unread and half-sent gRPC calls, and serves another client',
  async t => {
    const fields = encodeQuery('keys.range', keyRange({ ...toRange('large/'), limit: 2 }));
    const query = await frameRequest('Query', {
      name: 'keys.range',
      fields,
      consistency: 'CONSISTENCY_LOCAL',
    });
    const startUnread = connectStalledGrpc(t);
    times(12, () => startUnread('Query', query));
    await waitForCutOff('Query');
    t.is(await readPage(), 2);
    await restart('n0');
    const halfSent = Buffer.concat(frameMessage([Buffer.alloc(3 * mebibyte)])).subarray(0, -1);
    const startHalfSent = connectStalledGrpc(t);
    times(16, () => startHalfSent('Watch', halfSent, false));
    await waitForCutOff('Watch');
    t.is(await readPage(), 2);
  },
);

test.serial(
  'healthy watchers get every event beside unread watches on all three ports',
  async t => {
    const [stalled, healthy] = [new EtcdClient(etcdPort), new EtcdClient(etcdPort)];
    for (const client of [stalled, healthy]) t.teardown(() => client.close());
    const request = { create_request: { key: 'w/', range_end: 'w0' } };
    const etcdWatches = [healthy, ...times(60, () => stalled)].map(client =>
      client.open('Watch/Watch'),
    );
    await Promise.all(etcdWatches.map(stream => stream.next(request)));
    const [etcdWatch, ...unreadWatches] = etcdWatches;
    for (const { call } of unreadWatches) call.pause();
    const filter = encodeFilter('keys', {
      ...toRange('w/'),
      puts: true,
      deletes: true,
      withPrevious: false,
    });
    const watch = await frameRequest('Watch', { machine: 'keys', filter });
    const startUnread = connectStalledGrpc(t);
    times(60, () => startUnread('Watch', watch));
    times(20, index => sendAndStall(t, `GET /v1/watch?start=w/&end=w0${index}`));
    let text = '';
    (await openResponse(t, '/v1/watch?prefix=w/')).on('data', chunk => {
      text += String(chunk).replaceAll(/x{10,}/g, '');
    });
    const keys = times(16, index => `w/${index}`);
    for (const key of keys)
      await cluster.send('PUT', `/v1/kv/${key}`, 'x'.repeat(400_000), longDeadline);
    const listEtcdKeys = (): string[] =>
      etcdWatch?.responses.flatMap(({ events = [] }) => events).map(({ kv }) => kv.key) ?? [];
    const listHttpKeys = () => Array.from(text.matchAll(/"key":"(w\/\d+)"/g), ([, key]) => key);
    const isComplete = () => Math.min(listEtcdKeys().length, listHttpKeys().length) >= keys.length;
    await until('both watchers have all events', isComplete, 90_000);
    t.deepEqual([listEtcdKeys(), listHttpKeys(), etcdWatch?.status], [keys, keys, undefined]);
    t.is((await healthy.call('KV/Range', request.create_request)).kvs.length, keys.length);
  },
);

/** Opens an event stream, and returns a function that counts the events of a type so far. */
async function countEvents(t: ExecutionContext, path: string, type: string) {
  let text = '';
  (await openResponse(t, path)).on('data', chunk => {
    text += chunk;
  });
  return (): number => text.split(`event:${type}\n`).length - 1;
}

test.serial(
  'watchers that take turns with a large revision or a long journal each get all of it',
  async t => {
    const count = 5000;
    const client = new EtcdClient(etcdPort);
    t.teardown(() => client.close());
    for (let first = 0; first < count; first += 1000) {
      const then = times(1000, index => ({ op: 'put', key: `r/${first + index}`, value: '' }));
      await cluster.send('POST', '/v1/txn', JSON.stringify({ then }), longDeadline);
    }
    await cluster.send('POST', '/put_all', JSON.stringify(times(count, () => ({}))), longDeadline);
    const ends = ['r0', 'r0', 'r00', 'r01'];
    const etcdWatches = ends.map(() => client.open('Watch/Watch'));
    for (const [index, stream] of etcdWatches.entries())
      await stream.next({ create_request: { key: 'r/', range_end: ends[index] } });
    const counters = await Promise.all([
      ...ends.map(end => countEvents(t, `/v1/watch?start=r/&end=${end}`, 'delete')),
      ...times(3, () => countEvents(t, '/v1/entries/tail?from=1', 'entry')),
    ]);
    await cluster.send('DELETE', '/v1/kv?prefix=r/', undefined, longDeadline);
    const listCounts = (): number[] => [
      ...counters.map(getCount => getCount()),
      ...etcdWatches.map(({ responses }) => responses[0]?.events.length ?? 0),
    ];
    await until('all watchers have all events', () => Math.min(...listCounts()) >= count, 90_000);
    t.deepEqual(new Set(listCounts()), new Set([count]));
  },
);
