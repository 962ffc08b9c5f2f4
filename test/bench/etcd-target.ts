import { EtcdServers } from '../fixtures/etcd-servers.ts';
import type { HttpRequest } from './http-load.ts';
import {
  type Counters,
  readMetrics,
  sumOrNaN,
  type Target,
  value,
  type Workload,
} from './target.ts';

/**
 * Starts etcd as a benchmark target. Requests go directly to the leader, which is its fastest path.
 */
export async function startEtcd(count = 3): Promise<Target> {
  const servers = await EtcdServers.start(count);
  const leader = await servers.leader().catch(async (error: Error) => {
    await servers.stop();
    throw error;
  });
  const leaderUrl = servers.clientUrl(leader);
  return {
    name: 'etcd',
    members: async () => {
      const leaderIndex = await servers.leader();
      return servers.processes.map(({ pid = 0 }, index) => ({
        ...{ role: index === leaderIndex ? 'leader' : 'follower', pid },
      }));
    },
    requests: workload => buildRequests(workload, leaderUrl),
    readCounters: () => readCounters(servers.indexes.map(index => servers.clientUrl(index))),
    putKeys: async keys => {
      const success = keys.map(key => ({ requestPut: { key: base64(key), value: base64(value) } }));
      await post(`${leaderUrl}/v3/kv/txn`, { success });
    },
    hasKey: async key => {
      // Any server may recover first, and each can serve a linearizable read.
      const reads = servers.indexes.map(index =>
        post(`${servers.clientUrl(index)}/v3/kv/range`, { key: base64(key) }),
      );
      return (await Promise.any(reads).catch(() => '')).includes(base64(value));
    },
    crash: async () => {
      await Promise.all(servers.indexes.map(index => servers.kill(index)));
      return () => {
        for (const index of servers.indexes) servers.startServer(index);
      };
    },
    stop: () => servers.stop(),
  };
}

const base64 = (text: string): string => Buffer.from(text).toString('base64');

async function post(url: string, body: object): Promise<string> {
  const response = await fetch(url, { method: 'POST', body: JSON.stringify(body) });
  const text = await response.text();
  if (!response.ok) throw new Error(`${url} failed: ${response.status} ${text}`);
  return text;
}

async function readCounters(urls: readonly string[]): Promise<Counters> {
  const metricsPerServer = await Promise.all(urls.map(readMetrics));
  const perServer = (metric: string): number[] =>
    metricsPerServer.flatMap(read => read(`etcd_${metric}`));
  return {
    syncs: sumOrNaN(perServer('disk_wal_fsync_duration_seconds_count')),
    entries: sumOrNaN(perServer('server_proposals_committed_total')),
    ...{ messages: Number.NaN, commands: Number.NaN, commandMessages: Number.NaN },
    objects: Math.max(...perServer('mvcc_put_total')),
  };
}

/**
 * Builds the etcd requests for a workload. Single-key requests use etcd's HTTP gateway unless the
 * workload asks for gRPC. Transactions always use gRPC.
 */
export function buildRequests(workload: Workload, url: string): readonly HttpRequest[] | undefined {
  const gateway = (path: string, body: object): readonly HttpRequest[] => [
    {
      ...{ method: 'POST', url: `${url}/v3/kv/${path}` },
      headers: { 'content-type': 'application/json' },
      body: Buffer.from(JSON.stringify(body)),
    },
  ];
  const put = (text: string) => gateway('put', { key: base64('bench'), value: base64(text) });
  switch (workload.type) {
    case 'put':
      if (workload.objects === 1) return put('x'.repeat(workload.bytes));
      return [buildTransaction(url, workload.objects, 'x'.repeat(workload.bytes))];
    case 'write':
      return workload.speakGrpc
        ? [buildGrpcCall(url, 'Put', encodePut('bench', value))]
        : put(value);
    case 'read': {
      const isLocal = workload.consistency === 'local';
      if (workload.speakGrpc)
        return [buildGrpcCall(url, 'Range', encodeField(1, Buffer.from('bench')))];
      return gateway('range', { key: base64('bench'), serializable: isLocal });
    }
    case 'transaction':
      return [buildTransaction(url, workload.writes, value)];
    case 'mixed':
      // etcd takes the key from the request body, and h2load supports only one body.
      return undefined;
  }
}

/** Encodes an etcd `PutRequest`. */
export const encodePut = (key: string, text: string): Buffer =>
  Buffer.concat([encodeField(1, Buffer.from(key)), encodeField(2, Buffer.from(text))]);

/** Builds an etcd `TxnRequest` that puts `count` keys. */
function buildTransaction(url: string, count: number, text: string): HttpRequest {
  const puts = Array.from({ length: count }, (_, index) =>
    encodeField(2, encodeField(2, encodePut(`batch-${index}`, text))),
  );
  return buildGrpcCall(url, 'Txn', Buffer.concat(puts));
}

/** Builds a unary gRPC request. */
export function buildGrpcCall(
  url: string,
  method: 'Put' | 'Range' | 'Txn',
  message: Buffer,
): HttpRequest {
  const head = Buffer.alloc(5);
  head.writeUInt32BE(message.length, 1);
  return {
    ...{ method: 'POST', url: `${url}/etcdserverpb.KV/${method}`, isHttp2: true },
    headers: { 'content-type': 'application/grpc', te: 'trailers' },
    body: Buffer.concat([head, message]),
  };
}

/** Encodes a length-delimited protobuf field. */
export function encodeField(number: number, bytes: Buffer): Buffer {
  const head = [8 * number + 2];
  let rest = bytes.length;
  for (; rest > 127; rest = Math.floor(rest / 128)) head.push((rest % 128) + 128);
  return Buffer.concat([Buffer.from([...head, rest]), bytes]);
}
