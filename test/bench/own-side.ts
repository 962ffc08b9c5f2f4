import { existsSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { firstWhere } from '../../src/common/collections/binary-search.ts';
import { connect, TextKeys } from '../../src/sdk/client.ts';
import { Owner } from '../fixtures/owner.ts';
import { TestCluster } from '../fixtures/test-cluster.ts';
import { sendByClient } from './client-load.ts';
import { type HttpRequest, sendAll } from './http-load.ts';
import {
  type KeyWork,
  patience,
  patienceMs,
  readMetrics,
  type Side,
  sumOf,
  value,
  type Work,
} from './side.ts';

const headers = { 'x-gossip-raft': '1', ...patience };
const jsonHeaders = { ...headers, 'content-type': 'application/json' };
const keyCount = 1000;
const drawCount = 10_000;

/** Starts a Gossip-Raft cluster from this build, or from the build in another directory. */
export async function startBuild(
  name: string,
  { folder = '.', servers = 3 }: { readonly folder?: string; readonly servers?: number } = {},
): Promise<Side> {
  const owner = new Owner();
  try {
    const cluster = await startCluster(owner, folder, servers);
    const client = connect({ config: join(cluster.folder, 'client.json') });
    owner.teardown(async () => client.close());
    const keys = new TextKeys(client, { timeoutMs: patienceMs });
    return sideOf(name, cluster, keys, () => owner.end());
  } catch (error) {
    await owner.end();
    throw error;
  }
}

async function startCluster(owner: Owner, folder: string, servers: number): Promise<TestCluster> {
  // Older builds have no bundled `dist/main.js`.
  const programs = ['dist/main.js', 'dist/src/cli/main.js'].map(one => resolve(folder, one));
  const program = programs.find(path => existsSync(path));
  const cluster = await TestCluster.create(owner, { timing: 'default', count: servers });
  for (const id of cluster.ids) cluster.startServer(id, [], program);
  cluster.startClient(program);
  await cluster.leader();
  const keys = { method: 'PUT', url: cluster.url, headers, body: Buffer.from(value) } as const;
  await sendAll([{ ...keys, paths: allKeys }], { clients: 1, count: keyCount });
  return cluster;
}

const isForClient = (work: Work): work is KeyWork =>
  (work.type === 'write' || work.type === 'read') && work.speakGrpc === 'both';

function sideOf(name: string, cluster: TestCluster, keys: TextKeys, stop: Side['stop']): Side {
  return {
    ...{ name, stop },
    members: async () => {
      const leader = await cluster.leader();
      const roleOf = (id: string) => (id === leader ? 'leader' : 'follower');
      const pidOf = (id: string): number => cluster.process(id).pid ?? 0;
      return [
        ...cluster.ids.map(id => ({ role: roleOf(id), pid: pidOf(id) }) as const),
        { role: 'gateway', pid: pidOf('client') },
      ];
    },
    requests: work => (isForClient(work) ? undefined : requestsFor(work, cluster.url)),
    ownClient: work => (isForClient(work) ? load => sendByClient(keys, work, load) : undefined),
    counts: async () => {
      const read = await readMetrics(cluster.url);
      const sum = (metric: string, label?: string): number =>
        sumOf(read(`gossip_raft_${metric}`, label));
      return {
        syncs: sum('server_log_syncs_total'),
        entries: sum('server_index', 'kind="durable"'),
        messages: sum('server_messages_total'),
        commands: sum('commands_sent_total'),
        commandMessages: sum('command_messages_total'),
        objects: Math.max(...read('gossip_raft_server_machine', 'figure="entries"')),
      };
    },
  };
}

export function requestsFor(work: Work, url: string): readonly HttpRequest[] {
  const key = `${url}${keyPath(0)}`;
  const write: HttpRequest = { method: 'PUT', url: key, headers, body: Buffer.from(value) };
  switch (work.type) {
    case 'put': {
      const body = bodyOf(Array.from({ length: work.objects }, () => objectOf(work.bytes)));
      return [{ method: 'POST', url: `${url}/put_all`, headers: jsonHeaders, body }];
    }
    case 'write':
      return [write];
    case 'read':
      return [{ method: 'GET', url: `${key}?consistency=${work.consistency}`, headers }];
    case 'mixed':
      return [
        { method: 'GET', url, headers, paths: drawnKeys(), share: 1 - work.writeShare },
        { ...write, paths: drawnKeys(), share: work.writeShare },
      ];
    case 'transaction': {
      const then = Array.from({ length: work.writes }, (_, place) => ({
        ...{ op: 'put', key: `batch-${place}`, value },
      }));
      return [
        { method: 'POST', url: `${url}/v1/txn`, headers: jsonHeaders, body: bodyOf({ then }) },
      ];
    }
  }
}

const bodyOf = (content: unknown): Buffer => Buffer.from(JSON.stringify(content));

/** Returns an object whose JSON encoding is `bytes` long. */
const objectOf = (bytes: number): object => ({ t: 'x'.repeat(bytes - '{"t":""}'.length) });

const keyPath = (number: number): string => `/v1/kv/key-${String(number).padStart(6, '0')}`;
const allKeys = Array.from({ length: keyCount }, (_, number) => keyPath(number));

/** Returns a deterministic Zipf sequence of key paths: key k appears in proportion to 1/k. */
function drawnKeys(): readonly string[] {
  const weights = allKeys.map((_, place) => 1 / (place + 1));
  const total = sumOf(weights);
  // Multiples of the golden ratio form a low-discrepancy sequence, which covers [0, 1) evenly.
  const golden = (Math.sqrt(5) - 1) / 2;
  const bounds: number[] = [];
  for (const weight of weights) bounds.push((bounds.at(-1) ?? 0) + weight / total);
  return Array.from({ length: drawCount }, (_, draw) => {
    const point = (draw * golden) % 1;
    return keyPath(firstWhere(0, keyCount - 1, place => (bounds[place] ?? 1) > point));
  });
}
