import { EtcdServers } from './etcd-servers.ts';
import type { HttpRequest } from './http-load.ts';
import { type Counts, readMetrics, type Side, sumOf, value, type Work } from './side.ts';

/**
 * Starts etcd as a benchmark target. Requests go directly to the leader, which is its fastest path.
 */
export async function startEtcd(count = 3): Promise<Side> {
  const servers = await EtcdServers.start(count);
  const leader = await servers.leader().catch(async (error: Error) => {
    await servers.stop();
    throw error;
  });
  const asked = servers.urlOf(leader);
  return {
    name: 'etcd',
    members: async () => {
      const leading = await servers.leader();
      return servers.processes.map(({ pid = 0 }, place) => ({
        ...{ role: place === leading ? 'leader' : 'follower', pid },
      }));
    },
    requests: work => requestsFor(work, asked),
    counts: () => countsOf(servers.places.map(place => servers.urlOf(place))),
    stop: () => servers.stop(),
  };
}

async function countsOf(urls: readonly string[]): Promise<Counts> {
  const all = await Promise.all(urls.map(readMetrics));
  const each = (metric: string): number[] => all.flatMap(read => read(`etcd_${metric}`));
  return {
    syncs: sumOf(each('disk_wal_fsync_duration_seconds_count')),
    entries: sumOf(each('server_proposals_committed_total')),
    ...{ messages: Number.NaN, commands: Number.NaN, commandMessages: Number.NaN },
    objects: Math.max(...each('mvcc_put_total')),
  };
}

/**
 * Builds the etcd requests for a workload. Single-key requests use etcd's HTTP gateway unless the
 * workload asks for gRPC. Transactions always use gRPC.
 */
function requestsFor(work: Work, url: string): readonly HttpRequest[] | undefined {
  const base64 = (text: string): string => Buffer.from(text).toString('base64');
  const gateway = (path: string, body: object): readonly HttpRequest[] => [
    {
      ...{ method: 'POST', url: `${url}/v3/kv/${path}` },
      headers: { 'content-type': 'application/json' },
      body: Buffer.from(JSON.stringify(body)),
    },
  ];
  const put = (text: string) => gateway('put', { key: base64('bench'), value: base64(text) });
  switch (work.type) {
    case 'put':
      if (work.objects === 1) return put('x'.repeat(work.bytes));
      return [transactionOf(url, work.objects, 'x'.repeat(work.bytes))];
    case 'write':
      return work.speakGrpc ? [call(url, 'Put', putOf('bench', value))] : put(value);
    case 'read': {
      const isLocal = work.consistency === 'local';
      if (work.speakGrpc) return [call(url, 'Range', field(1, Buffer.from('bench')))];
      return gateway('range', { key: base64('bench'), serializable: isLocal });
    }
    case 'transaction':
      return [transactionOf(url, work.writes, value)];
    case 'mixed':
      // etcd takes the key from the request body, and h2load supports only one body.
      return undefined;
  }
}

/** Encodes an etcd `PutRequest`. */
const putOf = (key: string, text: string): Buffer =>
  Buffer.concat([field(1, Buffer.from(key)), field(2, Buffer.from(text))]);

/** Builds an etcd `TxnRequest` that puts `count` keys. */
function transactionOf(url: string, count: number, text: string): HttpRequest {
  const puts = Array.from({ length: count }, (_, place) =>
    field(2, field(2, putOf(`batch-${place}`, text))),
  );
  return call(url, 'Txn', Buffer.concat(puts));
}

/** Builds a unary gRPC request. */
function call(url: string, method: 'Put' | 'Range' | 'Txn', message: Buffer): HttpRequest {
  const head = Buffer.alloc(5);
  head.writeUInt32BE(message.length, 1);
  return {
    ...{ method: 'POST', url: `${url}/etcdserverpb.KV/${method}`, isHttp2: true },
    headers: { 'content-type': 'application/grpc', te: 'trailers' },
    body: Buffer.concat([head, message]),
  };
}

/** Encodes a length-delimited protobuf field. */
function field(number: number, bytes: Buffer): Buffer {
  const head = [8 * number + 2];
  let rest = bytes.length;
  for (; rest > 127; rest = Math.floor(rest / 128)) head.push((rest % 128) + 128);
  return Buffer.concat([Buffer.from([...head, rest]), bytes]);
}
